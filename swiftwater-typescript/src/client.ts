import { type Last, optionsOf } from "./arguments.js";
import { Namespace } from "./namespace.js";
import { Scope } from "./scope.js";
import { environment, type Settings } from "./settings.js";
import { Transport } from "./transport.js";

/** A client of one cluster. All durations are in seconds. An idle client does not keep the process alive. */
export class Client extends Scope {
  readonly #transport: Transport;

  /** `endpoints` lists the members, as in "n1:7401,n2:7401". Without it, the command line's environment variables are the defaults. */
  constructor(endpoints?: string | readonly string[], ...rest: Last<Settings>) {
    if (typeof endpoints === "object" && !Array.isArray(endpoints)) throw new TypeError("the endpoints come first, and may be undefined");
    const given = optionsOf("Client", rest, "timeout", "ca", "cert", "key", "user", "password", "token", "onWarning");
    const settings = endpoints === undefined ? environment(given) : { ...given, endpoints };
    const transport = new Transport(settings.endpoints, settings);
    super(transport, new Namespace());
    this.#transport = transport;
  }

  /**
   * Gives pending writes two seconds to finish. Then it ends all calls and watches, and revokes the leases, locks and registrations. In an
   * outage, it gives up after five seconds in all.
   */
  close(): Promise<void> {
    return this.#transport.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

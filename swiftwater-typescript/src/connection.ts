import http2 from "node:http2";
import net from "node:net";
import tls from "node:tls";
import { after, endOfTurn, now } from "./clock.js";
import { Failure, type Retry } from "./retry.js";
import type { Endpoint } from "./settings.js";
import { fromJSON } from "./values.js";
import { ignore, onAbort } from "./waiting.js";

export const SIGN_IN = "/v1/auth/sign-in";
export const LOCK = "/v1/lease/lock";

// Silence is counted in ticks, so that a blocked event loop does not look like a frozen member.
const TICK = 100;
const PING_AFTER = 1000;
const DEAD_AFTER = 3000;
// A member reports progress to a watch or a lock's waiter every ten seconds.
const WATCH_PATIENCE = 30_000;
export const LARGE_BODY = 16 << 10;
const STREAM_WINDOW = 1 << 20;
// Bun takes the connection's window for each stream's too, and would wait for bytes that the member may not send.
const CONNECTION_WINDOW = process.versions.bun ? STREAM_WINDOW : 16 << 20;
const TLS_ERROR = /CERT|^ERR_(SSL|TLS)_|^UNABLE_TO_|^INVALID_(CA|PURPOSE)/;

function hostAndPort(host: string, port: number): string {
  return `${net.isIPv6(host) ? `[${host}]` : host}:${port}`;
}

/**
 * Code that awaits a response runs inside a callback of nghttp2. If it destroyed a stream there, Node would free memory that nghttp2 goes on
 * to use, and the process could crash later.
 */
function destroySoon(target: { destroy(error?: Error): unknown }, error?: Error): void {
  void endOfTurn().then(() => target.destroy(error));
}

/** What ends an attempt early, and the trace that it belongs to. */
export type Limits = Pick<Retry, "deadline" | "patience" | "signal"> & { traceparent?: string | undefined };

interface Exchange {
  stream: http2.ClientHttp2Stream;
  /** Until the response begins. */
  waitingSince: number | undefined;
  silence: number;
  patience: number;
  deadline: number;
  /** A ping would wait behind this request's body. */
  isUploading: boolean;
}

/** An HTTP/2 connection to one address. It notices when its member freezes, and keeps the process alive only while it has calls. */
export class Connection {
  readonly address: string;
  /** Resolves once the member has spoken. No request is sent earlier, so a failure to connect leaves no write in doubt. */
  readonly ready: Promise<Connection>;
  readonly #authority: string;
  readonly #socket: net.Socket;
  readonly #session: http2.ClientHttp2Session;
  readonly #exchanges = new Set<Exchange>();
  #cancelReview: (() => void) | undefined;
  #bytesRead = 0;
  #silence = 0;
  /** A call has ended without a response, and the ping that followed has none yet. */
  #isSuspect = false;
  /** Milliseconds for which such calls have waited since the last response. Overlaps count once. */
  #waitedInVain = 0;
  #countedUntil = 0;
  #isRetired = false;

  constructor({ host: name, port, certificates }: Endpoint, host: string, closed: AbortSignal) {
    this.address = hostAndPort(host, port);
    // A proxy chooses its site by this name. An IPv6 zone means nothing to the other side.
    this.#authority = hostAndPort(name.replace(/%.*/, ""), port);
    const secureContext = certificates?.read();
    const servername = net.isIP(name) ? undefined : name;
    this.#socket = secureContext ? tls.connect({ host, port, servername, secureContext, ALPNProtocols: ["h2"] }) : net.connect(port, host);
    this.#session = http2.connect(`${secureContext ? "https" : "http"}://${this.#authority}`, {
      createConnection: () => this.#socket,
      settings: { initialWindowSize: STREAM_WINDOW },
      // In megabytes. The default of 10 would refuse calls while a few large values wait.
      maxSessionMemory: 4096,
    });
    const forget = onAbort(closed, () => this.destroy("the client is closed"));
    this.#socket.on("close", forget);
    this.ready = new Promise((resolve, reject) => {
      const fail = (error: NodeJS.ErrnoException) => {
        const hint = !secureContext && error.code !== "ECONNREFUSED" ? " (if the member uses TLS, set ca)" : "";
        reject(new Failure(this.address, TLS_ERROR.test(error.code ?? "") ? "TLS" : "UNAVAILABLE", error.message.trim() + hint, true));
      };
      this.#socket.on("error", fail);
      this.#session.on("error", fail);
      this.#session.on("close", () => fail(new Error("the connection was closed")));
      this.#session.once("remoteSettings", () => {
        if (!this.isUsable) return;
        this.#session.setLocalWindowSize(CONNECTION_WINDOW);
        this.#session.unref();
        resolve(this);
      });
    });
  }

  get isUsable(): boolean {
    return !this.#isRetired && !this.#session.closed && !this.#session.destroyed;
  }

  /** Takes no more calls, and closes after the last one. */
  retire(): void {
    this.#isRetired = true;
    if (this.#exchanges.size === 0) this.destroy("the connection was closed");
  }

  destroy(why: string): void {
    this.#cancelReview?.();
    this.#isRetired = true;
    destroySoon(this.#session, new Error(why));
    destroySoon(this.#socket);
  }

  /** Posts a body, and gives the parsed response. A watch, which has no body, and `LOCK` give an event stream's text as it arrives. */
  send<T>(path: string, body: string | undefined, token: string, retry: Limits): Promise<T> {
    return new Promise((resolve, reject) => {
      // Node's default authority lacks the brackets of an IPv6 address.
      const headers: http2.OutgoingHttpHeaders = { ":method": body ? "POST" : "GET", ":authority": this.#authority, ":path": path };
      // A member reads a stranger's sign-in only if it knows the length.
      if (body && path === SIGN_IN) headers["content-length"] = Buffer.byteLength(body);
      if (token) headers.authorization = `Bearer ${token}`;
      if (retry.traceparent) headers.traceparent = retry.traceparent;
      const stream = this.#session.request(headers);
      const isUploading = body !== undefined && body.length > LARGE_BODY;
      const exchange: Exchange = {
        stream,
        waitingSince: now(),
        silence: 0,
        patience: retry.patience,
        deadline: retry.deadline,
        isUploading,
      };
      this.#add(exchange);
      if (body) stream.end(body);
      const forget = onAbort(retry.signal, () => destroySoon(stream, new Error("the call was aborted")));
      let isAnswered = false;
      let cause: Error | undefined;
      stream.on("error", (error) => {
        cause = error;
      });
      stream.on("close", () => {
        forget();
        this.#remove(exchange);
        if (isAnswered) return;
        reject(cause instanceof Failure ? cause : new Failure(this.address, "UNAVAILABLE", cause?.message ?? "the connection was lost"));
      });
      stream.on("response", ({ ":status": status = 0 }) => {
        this.#waitedInVain = 0;
        exchange.waitingSince = undefined;
        exchange.silence = 0;
        exchange.deadline = Infinity;
        exchange.isUploading = false;
        stream.setEncoding("utf8");
        if ((!body || path === LOCK) && status === 200) return resolve(this.#events(exchange, retry.signal) as T);
        let text = "";
        stream.on("data", (chunk) => {
          exchange.silence = 0;
          text += chunk;
        });
        stream.on("end", () => {
          isAnswered = true;
          if (status !== 200) return reject(Failure.ofResponse(this.address, status, text));
          try {
            resolve(fromJSON(text));
          } catch {
            reject(new Failure(this.address, "UNAVAILABLE", "the response is incomplete, or is not JSON"));
          }
        });
      });
    });
  }

  /** Ends without an error however the stream breaks. The next attempt shows whether the cause is final. */
  async *#events(exchange: Exchange, signal?: AbortSignal): AsyncGenerator<string> {
    exchange.patience = WATCH_PATIENCE;
    try {
      for await (const chunk of exchange.stream.iterator({ destroyOnReturn: false })) {
        exchange.silence = 0;
        yield chunk;
      }
    } catch {
      // An error means the same as an end.
    } finally {
      destroySoon(exchange.stream);
    }
    if (!signal?.aborted) this.retire();
  }

  #add(exchange: Exchange): void {
    if (this.#exchanges.size === 0) this.#session.ref();
    this.#exchanges.add(exchange);
    this.#cancelReview ??= after(TICK, () => this.#review(), false);
  }

  #remove(exchange: Exchange): void {
    this.#exchanges.delete(exchange);
    if (exchange.waitingSince !== undefined && this.isUsable) this.#noteUnanswered(exchange.waitingSince);
    if (this.#exchanges.size > 0) return;
    if (this.#isRetired) this.retire();
    else this.#session.unref();
  }

  /** Silence counts across calls, also if each is given up too early to notice it. */
  #noteUnanswered(since: number): void {
    const time = now();
    this.#waitedInVain += time - Math.max(since, this.#countedUntil);
    this.#countedUntil = time;
    // A member without a leader still answers pings.
    if (this.#waitedInVain >= DEAD_AFTER) this.#isRetired = true;
    if (this.#isSuspect || this.#isRetired) return;
    this.#isSuspect = true;
    this.#session.ping(() => {
      this.#isSuspect = false;
    });
  }

  #review(): void {
    const time = now();
    const isWaiting = () => this.#exchanges.size > 0 || this.#isSuspect;
    let isExcused = !isWaiting() || this.#socket.bytesRead !== this.#bytesRead;
    for (const exchange of this.#exchanges) {
      isExcused ||= exchange.isUploading;
      // Unread text means that the reader is slow, not the member.
      exchange.silence = exchange.stream.readableLength > 0 ? 0 : exchange.silence + TICK;
      const isSilent = exchange.silence > exchange.patience;
      if (!isSilent && time < exchange.deadline) continue;
      exchange.stream.destroy(new Failure(this.address, isSilent ? "SILENT" : "LATE", "no answer in time"));
    }
    this.#bytesRead = this.#socket.bytesRead;
    this.#silence = isExcused ? 0 : this.#silence + TICK;
    if (this.#silence === PING_AFTER && !this.#session.destroyed) this.#session.ping(ignore);
    if (this.#silence >= DEAD_AFTER) this.destroy("no answer in time");
    this.#cancelReview = isWaiting() && !this.#session.destroyed ? after(TICK, () => this.#review(), false) : undefined;
  }
}

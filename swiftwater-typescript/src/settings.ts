import { Certificates } from "./certificates.js";

export interface Settings {
  /** Seconds for which a call tries the members in turn. The default is 30, and Infinity is allowed. */
  timeout?: number;
  /** Names a PEM file, as do `cert` and `key`. Any of them enables TLS, as "https://" does. Each connection reads them again. */
  ca?: string | undefined;
  cert?: string | undefined;
  key?: string | undefined;
  user?: string | undefined;
  password?: string | undefined;
  token?: string | undefined;
  /** The default is `process.emitWarning`. */
  onWarning?: (message: string) => void;
}

export interface Endpoint {
  host: string;
  port: number;
  certificates: Certificates | undefined;
}

/** Completes the settings from the command line's variables. An empty one is refused, except for the token. */
export function environment(given: Settings): Settings & { endpoints: string } {
  function read(name: string): string | undefined {
    const value = process.env[name];
    if (value?.trim() === "") throw new TypeError(`${name} is empty; give it a value, or unset it`);
    return value;
  }
  return {
    ...given,
    endpoints: read("SWIFTWATER_ENDPOINTS") ?? "127.0.0.1:7401",
    ca: given.ca ?? read("SWIFTWATER_CA"),
    cert: given.cert ?? read("SWIFTWATER_CERT"),
    key: given.key ?? read("SWIFTWATER_KEY"),
    token: given.token ?? process.env.SWIFTWATER_TOKEN,
  };
}

export function parseEndpoints(list: string | readonly string[], settings: Settings, warn: (message: string) => void): Endpoint[] {
  const given: unknown[] = typeof list === "string" ? list.split(",") : [list].flat();
  if (!given.every((text) => typeof text === "string")) throw new TypeError('endpoints must be strings, such as "n1:7401"');
  const texts = given.map((text) => text.trim()).filter(Boolean);
  if (texts.length === 0) throw new TypeError("a client needs at least one endpoint");
  // The message below would quote the password.
  if (texts.some((text) => text.includes("@"))) throw new TypeError("an endpoint must be HOST:PORT; pass user and password as settings");
  // An unset variable must not turn TLS off.
  const empty = (["ca", "cert", "key"] as const).find((name) => settings[name] === "");
  if (empty) throw new TypeError(`${empty} is empty; name a PEM file, or leave it out`);
  const hasFiles = settings.ca || settings.cert || settings.key;
  const certificates = hasFiles || texts.some((text) => text.startsWith("https://")) ? new Certificates(settings, warn) : undefined;
  return texts.map((text) => {
    const found = /^(?:https?:\/\/)?(?:\[(.+)\]|([^\s:/]+)):(\d+)\/?$/.exec(text);
    const host = found?.[1] ?? found?.[2];
    const port = Number(found?.[3]);
    if (!host || port < 1 || port > 65535) throw new TypeError(`an endpoint must be HOST:PORT or [IPV6]:PORT, not "${text}"`);
    return { host, port, certificates };
  });
}

/** A token from a file often ends in a line break. */
export function parseToken(text: string): string {
  const token = text.trim();
  if (/[^!-~]/.test(token)) throw new TypeError("token contains a space, a control character or a non-ASCII one; pass only the token");
  return token;
}

import { readFileSync } from "node:fs";
import { createSecureContext, type SecureContext } from "node:tls";

export interface Settings {
  /** Seconds for which a call tries the members in turn. The default is 30, and Infinity is allowed. */
  timeout?: number;
  /** Names a PEM file, as do `cert` and `key`. Any of them enables TLS, and so does an endpoint with "https://". */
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
  tls: SecureContext | undefined;
}

/** The command line's variables. An empty one counts as unset. */
export function environment(): Settings & { endpoints: string } {
  const read = (name: string) => process.env[`SWIFTWATER_${name}`] || undefined;
  return { endpoints: read("ENDPOINTS") ?? "127.0.0.1:7401", ca: read("CA"), cert: read("CERT"), key: read("KEY"), token: read("TOKEN") };
}

export function parseEndpoints(list: string | readonly string[], { ca, cert, key }: Settings): Endpoint[] {
  const texts = (typeof list === "string" ? list.split(",") : list).map((text) => text.trim()).filter(Boolean);
  if (texts.length === 0) throw new TypeError("a client needs at least one endpoint");
  if (!cert !== !key) throw new TypeError("cert and key must be given together");
  const read = (file?: string) => (file ? readFileSync(file) : undefined);
  const isSecure = ca || cert || texts.some((text) => text.startsWith("https://"));
  const tls = isSecure ? createSecureContext({ ca: read(ca), cert: read(cert), key: read(key) }) : undefined;
  return texts.map((text) => {
    const found = /^(?:https?:\/\/)?(?:\[(.+)\]|([^\s:/]+)):(\d+)\/?$/.exec(text);
    const host = found?.[1] ?? found?.[2];
    const port = Number(found?.[3]);
    if (!host || port < 1 || port > 65535) throw new TypeError(`an endpoint must be HOST:PORT, not "${text}"`);
    return { host, port, tls };
  });
}

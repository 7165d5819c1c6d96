import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { createSecureContext, type SecureContext } from "node:tls";

type Files = { ca?: string | undefined; cert?: string | undefined; key?: string | undefined };

// PEM text, or its base 64, in the place of a file's name.
const CONTENTS = /-----|\n|^[\w+/=]{60,}$/;

/** The TLS files. They are read for each connection, since an agent may renew them. */
export class Certificates {
  readonly #files: Files;
  /** Relative names keep their meaning after `process.chdir`. */
  readonly #folder = process.cwd();
  #context: SecureContext;
  #problem = "";

  constructor(
    { ca, cert, key }: Files,
    private readonly warn: (message: string) => void,
  ) {
    if (!cert !== !key) throw new TypeError("cert and key must be given together");
    this.#files = { ca, cert, key };
    this.#context = this.#load();
  }

  /** Falls back to the last usable files, because a renewal does not replace them all at once. */
  read(): SecureContext {
    try {
      this.#context = this.#load();
      this.#problem = "";
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#problem) this.warn(`the client keeps its earlier certificates: ${message}`);
      this.#problem = message;
    }
    return this.#context;
  }

  #load(): SecureContext {
    const ca = this.#file("ca", "PEM certificates", parseCertificates);
    const cert = this.#file("cert", "a PEM certificate", parseCertificates);
    const key = this.#file("key", "a PEM private key; decrypt an encrypted one with `openssl pkey`", parseKey);
    if (cert && key && !cert.parsed.checkPrivateKey(key.parsed)) {
      throw new TypeError(`key ${this.#files.key} does not match cert ${this.#files.cert}; name the key that the certificate was made for`);
    }
    return createSecureContext({ ca: ca?.text, cert: cert?.text, key: key?.text });
  }

  #file<T>(setting: keyof Files, expected: string, parse: (text: string) => T): { text: string; parsed: T } | undefined {
    const name = this.#files[setting];
    if (!name) return undefined;
    let text: string;
    try {
      text = readFileSync(resolve(this.#folder, name), "utf8");
    } catch (error) {
      // Node's message quotes the name, which may be a private key.
      if (CONTENTS.test(name)) throw new TypeError(`${setting} must be the name of a readable PEM file, not its contents`);
      throw new TypeError(`${setting} ${name} cannot be read (${(error as NodeJS.ErrnoException).code}); name a readable PEM file`);
    }
    try {
      return { text, parsed: parse(text) };
    } catch {
      throw new TypeError(`${setting} ${name} must contain ${expected}`);
    }
  }
}

/** Returns the first one. TLS itself would ignore a damaged authority. */
function parseCertificates(text: string): X509Certificate {
  const [first] = Array.from(text.matchAll(/-----BEGIN [A-Z ]*CERTIFICATE-----/g), ({ index }) => new X509Certificate(text.slice(index)));
  if (!first) throw new TypeError("no certificate");
  return first;
}

/** Without a passphrase, OpenSSL could prompt for one. */
function parseKey(text: string): ReturnType<typeof createPrivateKey> {
  return createPrivateKey({ key: text, passphrase: "" });
}

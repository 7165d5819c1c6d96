// The rules for repeating a call (docs/use/clients.md).

import { OutcomeUnknown, Refused, SwiftwaterError, Unavailable } from "./errors.js";
import { within } from "./waiting.js";

const BROKEN = ["UNAVAILABLE", "UNKNOWN", "INTERNAL", "DEADLINE_EXCEEDED", "SILENT"];
// A session records these answers, so they hold for all attempts (RequestId in kv.proto).
const RECORDED = ["FAILED_PRECONDITION", "NOT_FOUND", "OUT_OF_RANGE"];

/** The end of one attempt. `code` is a gRPC status, or "OVERLOADED", "SESSION_EXPIRED", "SILENT" or "TLS". */
export class Failure extends Error {
  constructor(
    readonly address: string,
    readonly code: string,
    message: string,
    readonly isUnapplied = false,
  ) {
    super(message);
  }

  static ofResponse(address: string, status: number, text: string): Failure {
    let body: { code?: unknown; message?: string; not_applied?: boolean } = {};
    try {
      body = JSON.parse(text) ?? {};
    } catch {
      // A proxy answers in its own format.
    }
    const message = body.message ?? `HTTP ${status}: ${text.slice(0, 200).trim()}`;
    const usualCode = { 401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED", 408: "UNAVAILABLE" }[status];
    let code = typeof body.code === "string" ? body.code : (usualCode ?? (status < 500 ? "INVALID_ARGUMENT" : "UNAVAILABLE"));
    if (status === 429) code = "OVERLOADED";
    // In JSON, only the message tells this error from others with its code.
    if (code === "FAILED_PRECONDITION" && message.startsWith("session expired")) code = "SESSION_EXPIRED";
    return new Failure(address, code, message, body.not_applied ?? status < 500);
  }
}

/** The state of one call. A read is harmless to repeat, a write is repeated in its session, and "once" is never applied twice. */
export class Retry {
  /** Milliseconds for which one attempt may be silent. A member that works answers within five seconds. */
  patience = 10_000;
  /** When the latest attempt began. */
  sentAt = 0;
  /** An attempt may have been applied. */
  isInDoubt = false;
  #failures: Map<string, Failure> | undefined;

  constructor(
    readonly deadline: number,
    readonly signal?: AbortSignal,
    readonly kind: "read" | "write" | "once" = "read",
  ) {}

  /** Throws if the call is aborted or out of time. */
  check(): void {
    this.signal?.throwIfAborted();
    if (performance.now() < this.deadline) return;
    const reasons = Array.from(this.#failures?.values() ?? [], (failure) => `; ${failure.address}: ${failure.message}`);
    throw new Unavailable(`no member served the call in time${reasons.join("")}`);
  }

  /** Gives undefined at the deadline. */
  wait<T>(promise: Promise<T>): Promise<T | undefined> {
    return within(promise, this.deadline - performance.now(), this.signal);
  }

  /** Decides where the next attempt goes, or throws the error that ends the call. */
  judge(failure: Failure): "stay" | "leave" {
    const { address, code, message } = failure;
    this.#failures ??= new Map();
    const isRepeated = this.#failures.has(address);
    if (code !== "SILENT" || !isRepeated) this.#failures.set(address, failure);
    // A transaction whose results are too large is applied, too. Any other refusal rules this attempt out.
    const mayBeApplied = !failure.isUnapplied && (BROKEN.includes(code) || code === "RESOURCE_EXHAUSTED");
    if (mayBeApplied && this.kind !== "read") this.isInDoubt = true;
    if (this.kind === "once" && this.isInDoubt) throw new Unavailable(`${address}: ${message}`);
    // Each member enforces a rate by itself, so moving on would evade it.
    if (code === "OVERLOADED") return "stay";
    // Without this, a slow link would never finish an attempt.
    if (code === "SILENT") this.patience *= 2;
    if (BROKEN.includes(code)) return "leave";
    if (code === "TLS") {
      const failsEverywhere = isRepeated && [...this.#failures.values()].every((each) => each.code === "TLS");
      if (!failsEverywhere) return "leave";
      throw new Refused(`TLS with ${address} failed: ${message}; check ca, cert, key and the names in the certificate`, "UNAVAILABLE");
    }
    if (RECORDED.includes(code) && failure.isUnapplied) this.isInDoubt = false;
    throw new Refused(message, code);
  }

  /** The error for the caller. */
  final(error: unknown): unknown {
    const isUnknown = this.isInDoubt && error instanceof SwiftwaterError && error !== this.signal?.reason;
    return isUnknown ? new OutcomeUnknown(`the write may or may not have been applied: ${error.message}`) : error;
  }
}

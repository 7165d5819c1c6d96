// OpenTelemetry's API keeps its state under registered symbols, which all its copies share. The package therefore need not import it.

const API = Symbol.for("opentelemetry.js.api.1");
const SPAN = Symbol.for("OpenTelemetry Context Key SPAN");
// A span of the no-op tracer has IDs of zeros.
const VALID = /^00-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-0[01]$/;

type Span = { spanContext(): { traceId: string; spanId: string; traceFlags: number } };
type Registry = { [API]?: { context?: { active(): { getValue(key: symbol): Span | undefined } } } };

/** The caller's active span, as a W3C `traceparent`. */
export function currentTraceparent(): string | undefined {
  const span = (globalThis as Registry)[API]?.context?.active().getValue(SPAN)?.spanContext();
  if (!span) return undefined;
  const traceparent = `00-${span.traceId}-${span.spanId}-0${span.traceFlags & 1}`.toLowerCase();
  return VALID.test(traceparent) ? traceparent : undefined;
}

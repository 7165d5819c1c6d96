"""Passes the caller's OpenTelemetry span on to the cluster."""

import sys


def traceparent() -> str:
    """The W3C header of the current span, or "". A program that has not imported OpenTelemetry has no span."""
    get_current_span = getattr(sys.modules.get("opentelemetry.trace"), "get_current_span", None)
    if not get_current_span:
        return ""
    span = get_current_span().get_span_context()
    return f"00-{span.trace_id:032x}-{span.span_id:016x}-{span.trace_flags:02x}" if span.is_valid else ""


def traced(metadata: tuple[tuple[str, str], ...]) -> tuple[tuple[str, str], ...]:
    parent = traceparent()
    return (*metadata, ("traceparent", parent)) if parent else metadata

"""Protobuf by hand, for tests that need exact or malformed messages."""


def varint(number):
    out = bytearray()
    while number > 0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    out.append(number)
    return bytes(out)


def field(number, payload):
    if isinstance(payload, int):
        return varint(number << 3) + varint(payload)
    return varint(number << 3 | 2) + varint(len(payload)) + payload


def parse(message):
    """{field number: last value}; numbers for varints and fixed64, bytes for everything with a length."""
    fields, at = {}, 0

    def take():
        nonlocal at
        number = shift = 0
        while True:
            byte = message[at]
            at += 1
            number |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return number

    while at < len(message):
        tag = take()
        if tag & 7 == 0:
            fields[tag >> 3] = take()
        elif tag & 7 == 1:
            fields[tag >> 3] = int.from_bytes(message[at:at + 8], "little")
            at += 8
        elif tag & 7 == 2:
            length = take()
            fields[tag >> 3] = message[at:at + length]
            at += length
        else:
            raise ValueError(f"an answer with a field of wire type {tag & 7}")
    return fields

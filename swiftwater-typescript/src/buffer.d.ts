// Debian 12's declarations for Node predate TypeScript 5.7. Without this, a Buffer would not count as a Uint8Array.
interface Buffer {
  readonly buffer: ArrayBuffer;
}

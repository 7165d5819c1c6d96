// A stream of changes, which goes on where it was: through another member when one is lost, and when the page is looked at again.

import { SHOWN } from './feed.js';
import { hex } from './value.js';

const RETRY_MS = 700;

// Bytes as a part of an address.
export const escaped = (bytes) => (typeof bytes === 'string' ? encodeURIComponent(bytes) : `%${hex(bytes).join('%')}`);

export class Watch {
  // `take` gets the changes of each message, and the revision up to which all is told; `lost` is called when the watch
  // cannot continue, because its revision is compacted or the member refuses it.
  constructor(origin, keys, from, { take, lost }) {
    Object.assign(this, { origin, keys, from, take, lost });
    this.ended = new AbortController();
    document.addEventListener('visibilitychange', () => this.open(), { signal: this.ended.signal });
    // A member that is frozen or cut off keeps the stream open and tells nothing.
    this.timer = setInterval(() => { if (this.origin() !== this.asked) this.open(); }, RETRY_MS);
    this.open();
  }

  open() {
    this.source?.close();
    if (document.hidden || this.ended.signal.aborted) return;
    this.asked = this.origin();
    const source = new EventSource(`${this.asked}/v1/kv/watch?${this.keys}&from=${this.from}`, SHOWN);
    this.source = source;
    source.addEventListener('compacted', () => this.giveUp());
    source.addEventListener('message', (message) => {
      const { changes, revision } = JSON.parse(message.data);
      this.from = revision + 1;
      this.take(changes, revision);
    });
    source.addEventListener('error', () => {
      const isRefused = source.readyState === EventSource.CLOSED;
      source.close();
      setTimeout(() => {
        if (this.source !== source || this.ended.signal.aborted) return;
        if (isRefused) this.giveUp(); else this.open();
      }, RETRY_MS);
    });
  }

  giveUp() {
    this.close();
    this.lost();
  }

  close() {
    clearInterval(this.timer);
    this.ended.abort();
    this.source?.close();
  }
}

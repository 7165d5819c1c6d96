// The lease of the chosen key, and its time running out.

import { $, attribute, duration, text } from './dom.js';
import { digits } from './feed.js';
import { link } from './route.js';

// How often what is left is asked for, since somebody may keep the lease alive; and how soon after a change of the key.
const EVERY_MS = 1_000;
const SOON_MS = 200;

export class LeaseView {
  constructor(api) {
    this.api = api;
    this.askedAt = 0;
    this.follow(null);
  }

  // Another key was chosen, or none.
  follow(key) {
    this.key = key;
    this.lease = null;
    this.endsAt = Infinity;
    this.isKnown = key === null;
  }

  // The key was written: with another lease, perhaps, or without.
  renew(key) {
    this.key = key;
    this.isKnown = false;
  }

  get left() { return Math.max(0, this.endsAt - Date.now()); }
  // A revoked lease keeps its last known deadline, so it is not mistaken for an expired one.
  get isOver() { return this.left < 100; }

  async look() {
    const { key } = this;
    this.isAsking = true;
    this.askedAt = Date.now();
    try {
      let { lease } = this;
      if (!this.isKnown) {
        this.isKnown = true;
        lease = (await this.api.kv('get', { key })).lease ?? null;
      }
      // Measured from the request, so that a slow response does not extend the deadline.
      const began = Date.now();
      const answer = lease && await this.api.ask('/v1/lease/time-to-live', { id: lease });
      if (key !== this.key) return;
      this.lease = answer?.ttl_ms ? lease : null;
      if (this.lease) [this.ttl, this.endsAt] = [answer.ttl_ms, began + answer.left_ms];
      else if (!lease) this.endsAt = Infinity;
    } catch (error) {
      // Nobody answers now, as the head of the page says: it is asked again.
      if (!error.isFinal) this.isKnown = false;
      else if (key === this.key) this.lease = null;
    } finally {
      this.isAsking = false;
    }
  }

  draw() {
    const since = Date.now() - this.askedAt;
    if (!this.isAsking && (this.isKnown ? this.lease && since > EVERY_MS : since > SOON_MS)) this.look();
    $('#lease').hidden = !this.lease;
    if (!this.lease) return;
    text($('#lease a'), `Lease ${digits(this.lease)}`);
    attribute($('#lease a'), 'href', link('leases', { id: digits(this.lease) }));
    text($('#lease span'), `: ${duration(this.left)} left of ${duration(this.ttl)}. The key is deleted when the lease expires.`);
    $('#lease progress').max = Math.max(1, this.ttl);
    $('#lease progress').value = this.left;
  }
}

// Browse by prefix, and see what changes. Back in time, the keys as they were.

import { $, attribute, count, h, number, text } from './dom.js';
import { Editor, explain } from './editor.js';
import { hex, shown, typed } from './value.js';
import { Versions } from './versions.js';
import { Watch, escaped } from './watch.js';

const PAGE = 200;
const RETRY_MS = 700;
const MARKED_MS = 1_500;
// While time passes, the past is read anew no more often than this.
const TURN_MS = 200;

// Sorts as the store does: by bytes.
const order = (key) => hex(key).join('');

export class KeysView {
  hasPast = true;

  constructor(history, api, clock) {
    Object.assign(this, { history, api, clock });
    this.at = 0; // the revision on show; 0: the present
    this.turnedAt = 0;
    this.after = null;
    this.items = new Map(); // key, as it is shown → its place in the list
    this.versions = new Versions(history, api, (key, version) => this.editor.renew(key, version));
    this.editor = new Editor(api, (key) => {
      this.versions.follow(key);
      this.mark();
    });
    $('#browse').addEventListener('submit', (event) => { event.preventDefault(); this.browse(); });
    $('#more').addEventListener('click', () => this.browse(this.after));
  }

  opened() {
    this.browse();
    this.versions.opened();
  }

  closed() {
    this.watch?.close();
    this.versions.closed();
  }

  draw({ time }) {
    const at = this.clock.isNow ? 0 : this.history.revision(time);
    if (at !== this.at && !this.isTurning && Date.now() - this.turnedAt > TURN_MS) this.turn(at);
    this.versions.draw(this.at);
  }

  // Shows the store as it was at a revision, or as it is.
  async turn(at) {
    this.isTurning = true;
    this.at = at;
    await Promise.all([this.browse(), this.editor.turn(at)]);
    this.turnedAt = Date.now();
    this.isTurning = false;
  }

  async browse(after) {
    // What changes while the keys are on their way waits for them.
    const waiting = [];
    this.waiting = waiting;
    try {
      if (after == null) {
        this.watch?.close();
        this.prefix = typed($('#browse').elements.prefix.value);
      }
      const page = await this.api.kv('keys', { prefix: this.prefix, limit: PAGE, at_revision: this.at || undefined, start_after: after });
      if (this.waiting !== waiting) return;
      if (after == null) this.keep(new Set(page.keys.map(shown)));
      for (const key of page.keys) this.add(key);
      this.after = page.keys.at(-1);
      $('#more').hidden = !page.more;
      if (after == null && !this.at) this.listen(page.revision + 1);
      for (const change of waiting) this.take(change);
      this.count();
    } catch (error) {
      if (this.waiting !== waiting) return;
      text($('#keys-note'), explain(error));
      if (this.at) this.keep(new Set());
      else if (after == null) setTimeout(() => { if (!this.at && !$('#view-keys').hidden) this.browse(); }, RETRY_MS);
    } finally {
      if (this.waiting === waiting) this.waiting = null;
    }
  }

  // Listens to changes of the keys on show.
  listen(from) {
    this.watch?.close();
    if ($('#view-keys').hidden) return;
    this.watch = new Watch(() => this.api.feed.origin(), `prefix=${escaped(this.prefix)}`, from, {
      take: (changes) => { for (const change of changes) if (this.waiting) this.waiting.push(change); else this.take(change); },
      compacted: () => this.browse(),
    });
  }

  take({ type, key }) {
    const name = shown(key);
    if (type === 'DELETE') {
      this.items.get(name)?.remove();
      this.items.delete(name);
    } else if (this.items.has(name) || $('#more').hidden || order(key) < order(this.after)) {
      const item = this.add(key);
      if (!item.getAnimations().length) item.animate([{ background: 'var(--marked)' }, {}], MARKED_MS);
    }
    this.count();
  }

  // Removes all other keys from the list.
  keep(names) {
    for (const [name, item] of this.items) {
      if (names.has(name)) continue;
      item.remove();
      this.items.delete(name);
    }
  }

  // At its place, which is mostly the end.
  add(key) {
    const name = shown(key);
    if (this.items.has(name)) return this.items.get(name);
    const folder = name.lastIndexOf('/') + 1;
    const item = h('li', { 'data-order': order(key) }, h('button', { type: 'button', onclick: () => this.editor.open(key) },
      h('span', {}, name.slice(0, folder)), name.slice(folder)));
    const list = $('#keys');
    let next = null;
    for (let last = list.lastChild; last && last.dataset.order > item.dataset.order; last = last.previousSibling) next = last;
    list.insertBefore(item, next);
    this.items.set(name, item);
    return item;
  }

  count() {
    this.mark();
    const { size } = this.items;
    const keys = size ? `${count(size, 'key')}${$('#more').hidden ? '' : ', and more'}` : 'No such keys';
    text($('#keys-note'), this.at ? `${keys}, as of revision ${number(this.at)}` : size ? keys : `${keys} yet.`);
  }

  // The key whose history is told.
  mark() {
    const chosen = this.versions.key === null ? null : shown(this.versions.key);
    for (const [name, item] of this.items) attribute(item.firstChild, 'aria-current', name === chosen);
  }
}

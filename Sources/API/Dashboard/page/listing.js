// One page of the folders and keys under a prefix, or of search results, kept up to date.

import { $, arrange, attribute, count, h, number, size, text } from './dom.js';
import { explain } from './editor.js';
import { BULK_MS } from './feed.js';
import { Pager } from './pager.js';
import { folders, isSame, shown } from './value.js';
import { Watch, escaped } from './watch.js';

const PAGE = 200;
const RETRY_MS = 1_000;
const MARKED_MS = 1_500;
// The server walks every key under the prefix, so large folders reload less often: a million keys every ten seconds.
const RELOAD_MS = 500;
const RELOAD_MS_PER_KEY = 0.01;
// A search reports only its matches, so its cost is judged by its duration.
const SEARCH_PAUSE_FACTOR = 20;

export class Listing {
  // `choose` gets the entry that the user clicks.
  constructor(api, choose) {
    Object.assign(this, { api, choose, rows: new Map(), dueAt: Infinity, selected: null });
    this.pager = new Pager($('#key-pages'), () => this.load().then(() => $('#keys').scrollTo(0, 0)));
  }

  // `query`: { prefix, search, at }.
  show(query) {
    if (!isSame({ ...query, at: 0 }, { ...this.query, at: 0 })) this.clear('Loading …');
    if (!isSame(query, this.query)) this.pager.reset();
    this.query = query;
    return this.load();
  }

  close() {
    this.request?.abort();
    this.watch?.close();
    Object.assign(this, { request: null, dueAt: Infinity });
  }

  // Reloads when due, or when the member that is being asked has failed.
  draw() { if (Date.now() >= this.dueAt || (this.request && this.origin !== this.api.feed.origin())) this.load(); }

  async load() {
    this.close();
    const request = new AbortController(), began = Date.now();
    Object.assign(this, { request, origin: this.api.feed.origin() });
    const page = await this.fetch(request.signal).catch((error) => ({ error }));
    if (request.signal.aborted) return;
    this.request = null;
    if (page.error) {
      this.fail(page.error);
    } else {
      this.render(page);
      if (!this.query.at) this.reloadOnChange(page.revision, Date.now() - began);
    }
  }

  async fetch(signal) {
    const { prefix, search, at } = this.query;
    const range = { prefix, start_after: this.pager.after, limit: PAGE };
    if (!at) return this.api.send(this.origin, `/v1/kv/${search ? 'search' : 'usage'}`, { ...range, contains: search || undefined }, { patienceMs: BULK_MS, signal });
    // Earlier revisions have only a flat list.
    const page = await this.api.kv('keys', { ...range, at_revision: at });
    return { ...page, entries: page.keys.map((name) => ({ name })), isFlat: true };
  }

  fail(error) {
    if (error.isFinal || this.query.at) this.clear(explain(error)); else text($('#keys-note'), explain(error));
    if (!error.isFinal) this.dueAt = Date.now() + RETRY_MS;
  }

  // The watch ends at the first change, so a bulk load is not streamed through the browser.
  reloadOnChange(revision, tookMs) {
    const earliest = Date.now() + RELOAD_MS + (this.query.search ? tookMs * SEARCH_PAUSE_FACTOR : (this.total?.keys ?? 0) * RELOAD_MS_PER_KEY);
    const expire = () => {
      this.watch.close();
      this.dueAt = earliest;
    };
    this.watch = new Watch(() => this.api.feed.origin(), `prefix=${escaped(this.query.prefix)}`, revision + 1, {
      take: (changes) => {
        for (const { key } of changes) this.flash(this.rows.get(shown(key)));
        if (changes.length) expire();
      },
      lost: expire,
    });
  }

  flash(row) { if (row && !row.getAnimations().length) row.animate([{ background: 'var(--marked)' }, {}], MARKED_MS); }

  clear(message) {
    this.rows.clear();
    this.total = null;
    this.pager.show();
    $('#keys').replaceChildren();
    text($('#keys-note'), message);
  }

  render({ entries, more, total, isFlat }) {
    const { search, at } = this.query;
    this.total = isFlat ? null : total ?? this.total;
    this.rows = new Map(entries.map((entry) => [shown(entry.name), this.row(entry)]));
    arrange($('#keys'), [...this.rows.values()]);
    this.pager.show(more && entries.at(-1).name);
    this.select(this.selected);
    const keys = this.total?.keys ?? entries.length, noun = search ? 'matching key' : 'key';
    const summary = keys ? count(keys, noun) + (this.total ? ` · ${size(this.total.bytes)}` : more ? ' on this page' : '') : `No ${noun}s`;
    text($('#keys-note'), at ? `${summary}, as of revision ${number(at)}` : summary);
  }

  row(entry) {
    const name = shown(entry.name);
    const row = this.rows.get(name) ?? h('li', {}, h('button', { type: 'button', title: name }, this.label(name)), h('span', { class: 'quiet' }));
    row.firstChild.onclick = () => this.choose(entry);
    row.classList.toggle('folder', Boolean(entry.folder));
    text(row.lastChild, [entry.folder && count(entry.keys, 'key'), entry.bytes && size(entry.bytes)].filter(Boolean).join(' · '));
    return row;
  }

  // The breadcrumbs show the folder, so only screen readers get it again.
  label(name) {
    const { prefix, search } = this.query;
    const folder = shown(folders(prefix).at(-1) ?? '');
    const start = name.startsWith(folder) && name !== folder ? folder.length : 0;
    const match = search.length ? name.indexOf(search, start) : -1;
    const parts = match < 0 ? [name.slice(start)] : [name.slice(start, match), h('mark', {}, search), name.slice(match + search.length)];
    return [h('span', { class: 'hidden' }, name.slice(0, start)), ...parts];
  }

  select(key) {
    this.selected = key;
    const selected = key && shown(key);
    for (const [name, row] of this.rows) attribute(row.firstChild, 'aria-current', name === selected);
  }
}

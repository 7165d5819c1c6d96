// The Leases view: each lease with its remaining time and its keys.

import { $, arrange, confirmed, count, duration, h, labelCells, note, number, text } from './dom.js';
import { explain } from './editor.js';
import { BULK_MS, digits } from './feed.js';
import { lockNames, lockRows } from './locks.js';
import { Pager } from './pager.js';
import { link } from './route.js';
import { isSame, shown } from './value.js';

// Each row costs one request per reload.
const PAGE = 20;
const RELOAD_MS = 2_000;
const KEYS_SHOWN = 3;

const keyLink = (key) => h('a', { href: link('keys', { key }) }, shown(key));
const keyCount = ({ keys, more }) => `${more ? 'more than ' : ''}${count(keys.length, 'key')}`;

function keyLinks({ keys, more }) {
  if (!keys?.length) return [keys ? 'None' : 'Permission denied'];
  const links = keys.slice(0, KEYS_SHOWN).map(keyLink), rest = keys.slice(KEYS_SHOWN);
  if (!rest.length) return links;
  const expand = ({ target }) => target.replaceWith(...rest.map(keyLink), more ? `Showing the first ${number(keys.length)} keys.` : '');
  return [...links, h('button', { class: 'small subtle', onclick: expand }, `Show ${number(rest.length)} more`)];
}

export class LeasesView {
  constructor(api) {
    Object.assign(this, { api, rows: new Map(), dueAt: Infinity });
    this.pager = new Pager($('#lease-pages'), () => this.load());
  }

  // #leases?id=N shows one lease.
  opened(query) {
    this.only = query.get('id');
    this.rows.clear();
    this.pager.reset();
    $('#all-leases').hidden = !this.only;
    $('#leases').hidden = true;
    $('#locks').hidden = true;
    note($('#leases-note'), 'Loading …');
    note($('#revoke-note'), '');
    this.load();
  }

  closed() { this.loading = null; }

  draw() {
    if (Date.now() >= this.dueAt) this.load();
    for (const { node, endsAt } of this.rows.values()) {
      const left = Math.max(0, endsAt - Date.now());
      text($('.left', node), duration(left));
      $('progress', node).value = left;
    }
  }

  list() {
    if (!this.only) return this.api.ask('/v1/lease/list', { start_after: this.pager.after, limit: PAGE });
    const isValid = /^[1-9]\d*$/.test(this.only) && BigInt(this.only) < 2n ** 64n;
    return { leases: isValid ? [{ id: JSON.rawJSON?.(this.only) ?? Number(this.only) }] : [] };
  }

  async load() {
    const loading = Symbol('loading');
    Object.assign(this, { loading, dueAt: Infinity });
    try {
      const { leases, more } = await this.list(), rows = new Map();
      // One at a time: the event streams already use some of the browser's six connections.
      for (const { id } of leases) {
        const row = this.rows.get(digits(id)) ?? this.row(id);
        if (this.loading === loading && await this.refresh(row)) rows.set(digits(id), row);
      }
      const locks = await lockRows(this.api, [...rows.values()].flatMap(({ id, lease }) => lockNames(id, lease.keys ?? [])));
      if (this.loading !== loading) return;
      this.rows = rows;
      this.showLocks(locks);
      arrange($('#leases tbody'), [...rows.values()].map(({ node }) => node));
      $('#leases').hidden = !rows.size;
      this.pager.show(more && leases.at(-1).id);
      note($('#leases-note'), rows.size ? '' : this.only ? `Lease ${this.only} not found or expired.` : 'No leases.');
    } catch (error) {
      if (this.loading !== loading) return;
      note($('#leases-note'), explain(error), 'bad');
      if (error.isFinal) return;
    }
    this.dueAt = Date.now() + RELOAD_MS;
  }

  // Rows that have not changed stay, and so keep the focus.
  showLocks(rows) {
    const body = $('#locks tbody');
    arrange(body, rows.map((row) => [...body.rows].find((old) => old.isEqualNode(row)) ?? row));
    $('#locks').hidden = !rows.length;
  }

  // Returns whether the lease still exists.
  async refresh(row) {
    try {
      const began = Date.now();
      const lease = await this.api.ask('/v1/lease/time-to-live', { id: row.id, with_keys: !row.isDenied });
      if (!row.lease || !isSame(lease.keys, row.lease.keys)) $('.links', row.node).replaceChildren(...keyLinks(lease));
      text(row.node.cells[2], duration(lease.ttl_ms));
      $('progress', row.node).max = Math.max(1, lease.ttl_ms);
      Object.assign(row, { lease, endsAt: began + lease.left_ms });
      return lease.ttl_ms > 0;
    } catch (error) {
      if (error.status !== 403 || row.isDenied) throw error;
      row.isDenied = true;
      return this.refresh(row);
    }
  }

  row(id) {
    const row = { id }, name = digits(id);
    row.node = labelCells($('#leases'), h('tr', {},
      h('th', { scope: 'row' }, h('a', { href: link('leases', { id: name }) }, name)),
      h('td', {}, h('code', {}, BigInt(name).toString(16).padStart(16, '0'))), h('td'),
      h('td', {}, h('span', { class: 'left' }), h('progress', { 'aria-label': 'Time remaining' })), h('td', {}, h('div', { class: 'links' })),
      h('td', {}, h('button', { class: 'small danger', 'data-writes': true, 'aria-label': `Revoke lease ${name}`, onclick: () => this.revoke(row) }, 'Revoke'))));
    return row;
  }

  async revoke({ id, lease }) {
    if (!await confirmed(`Revoke lease ${digits(id)}?`, `This deletes ${lease.keys ? keyCount(lease) : 'all keys'} attached to it.`, 'Revoke')) return;
    try {
      await this.api.send(this.api.feed.origin(), '/v1/lease/revoke', { id }, { patienceMs: BULK_MS });
      note($('#revoke-note'), `Revoked lease ${digits(id)}.`, 'good');
      this.dueAt = 0;
    } catch (error) {
      note($('#revoke-note'), explain(error), 'bad');
    }
  }
}

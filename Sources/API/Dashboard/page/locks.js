// @ts-check
// Who holds a lock, and who waits. A contender owns the key NAME/ID, where ID is its lease in hexadecimal; the oldest key wins.

import { $, count, h, labelCells } from './dom.js';
import { digits } from './feed.js';
import { link } from './route.js';
import { isSecret, MASK } from './secret.js';
import { quoted, shown } from './value.js';

/**
 * @typedef {string | { base64: string }} Bytes
 * @typedef {{ key: Bytes, created: number, lease?: number, value?: { data?: Bytes } }} Entry
 * @typedef {{ kv: (command: string, body: object) => Promise<{ entries?: Entry[], more?: boolean }> }} API
 */

// The server lists by name, so the holder of a longer queue is unknown.
const LONGEST_QUEUE = 1_000;
const WAITERS_SHOWN = 5;
const VALUE_LENGTH = 40;

/** The names of the locks for which a lease contends. @param {number} id @param {Bytes[]} keys */
export function lockNames(id, keys) {
  const ending = `/${BigInt(digits(id)).toString(16)}`;
  return keys.flatMap((key) => (typeof key === 'string' && key.endsWith(ending) ? [key.slice(0, -ending.length)] : []));
}

/** An election's value names its candidate. A key without a lease blocks the lock for good. @param {Entry} entry */
function contender({ key, lease, value }) {
  if (!lease) return h('span', {}, h('a', { href: link('keys', { key }) }, shown(key)), ' (no lease)');
  const name = value?.data ? (isSecret(key, value.data) ? MASK : quoted(value.data)) : '';
  const brief = name.length > VALUE_LENGTH ? `${name.slice(0, VALUE_LENGTH)}…` : name;
  return h('span', {}, brief && `${brief}, `, h('a', { href: link('leases', { id: digits(lease) }) }, `lease ${digits(lease)}`));
}

/** @param {string} name @param {Entry[]} queue @param {boolean} isPartial */
function row(name, queue, isPartial) {
  const [holder, ...waiters] = queue.toSorted((a, b) => a.created - b.created);
  const others = waiters.length > WAITERS_SHOWN ? `and ${count(waiters.length - WAITERS_SHOWN, 'other')}` : null;
  const waiting = waiters.length ? [...waiters.slice(0, WAITERS_SHOWN).map(contender), others] : ['Nobody'];
  const cells = isPartial ? [['Unknown'], [`More than ${count(LONGEST_QUEUE, 'contender')}`]] : [[contender(holder)], waiting];
  const title = h('th', { scope: 'row' }, h('a', { href: link('keys', { prefix: `${name}/` }) }, shown(name)));
  return labelCells(
    $('#locks'),
    h(
      'tr',
      {},
      title,
      cells.map((cell) => h('td', {}, h('div', { class: 'links' }, cell))),
    ),
  );
}

/** The rows of the table, without locks that have ended or that the user may not read. @param {API} api @param {string[]} names */
export async function lockRows(api, names) {
  const rows = [];
  for (const name of [...new Set(names)].sort()) {
    const { entries, more } = await api.kv('range', { prefix: `${name}/`, limit: LONGEST_QUEUE }).catch((error) => {
      if (error.status !== 403) throw error;
      return { entries: [], more: false };
    });
    if (entries?.length) rows.push(row(name, entries, Boolean(more)));
  }
  return rows;
}

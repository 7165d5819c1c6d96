// The quotas of prefixes, and how much of each is used.

import { $, h, note, number, size } from './dom.js';
import { shown } from './value.js';

const EVERY_MS = 5_000;

const share = (used, limit) => (limit === undefined ? 0 : limit === 0 ? used + 1 : used / limit);

function row(name, used, quota, isFolder) {
  const fullness = Math.max(share(used.bytes, quota.bytes), share(used.keys, quota.keys));
  const cell = (field, words) => h('td', { class: 'n' }, words(used[field]), quota[field] === undefined ? '' : ` of ${words(quota[field])}`);
  const badge = h('span', { class: 'badge', 'data-tone': fullness >= 1 ? 'bad' : fullness > 0.8 ? 'warn' : 'good' }, `${number(Math.floor(100 * fullness))}%`);
  return h('tr', { class: isFolder ? 'folder' : null }, h('th', { scope: 'row', title: name }, h('bdi', {}, name)), cell('bytes', size), cell('keys', number), h('td', { class: 'n' }, badge));
}

export class Quotas {
  constructor(api) { Object.assign(this, { api, dueAt: 0 }); }

  async draw() {
    if (Date.now() < this.dueAt) return;
    this.dueAt = Infinity;
    const { quotas = [], error } = await this.api.ask('/v1/cluster/quotas').catch((refusal) => ({ error: refusal }));
    this.dueAt = Date.now() + EVERY_MS;
    note($('#quotas-note'), error?.message ?? (quotas.length ? '' : 'No prefix has a quota. To limit one, use swiftwater quota set.'), error ? 'bad' : '');
    $('#quotas thead').hidden = !quotas.length;
    $('#quotas tbody').replaceChildren(...quotas.flatMap((quota) => [
      row(`${quota.each ? 'each folder of ' : ''}${shown(quota.prefix) || 'the whole store'}${quota.requests ? `, at most ${number(quota.requests)} requests a second` : ''}`, { bytes: quota.used_bytes, keys: quota.used_keys }, quota),
      ...quota.folders.map((folder) => row(shown(folder.name), folder, quota, true))]));
  }
}

// Exports or deletes all keys under a prefix.

import { $, confirmed, count, h, note, number } from './dom.js';
import { explain } from './editor.js';
import { BULK_MS, digits } from './feed.js';
import { base64, octets, shown } from './value.js';

const PAGE = 5_000;
const DOWNLOAD_MS = 60_000;

const report = (words, tone) => note($('#folder-note'), words, tone);

// The format of `swiftwater export`.
const line = ({ key, value, lease }) => `${JSON.stringify({ key, value, lease: lease && digits(lease) })}\n`;

// The first key after all keys with this prefix. To etcd's API, "\0" means no upper bound.
function rangeEnd(prefix) {
  const last = prefix.findLastIndex((byte) => byte < 255);
  return last < 0 ? [0] : [...prefix.subarray(0, last), prefix[last] + 1];
}

function download(parts, name) {
  const href = URL.createObjectURL(new Blob(parts, { type: 'application/jsonl' }));
  h('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
}

export class FolderActions {
  constructor(api, listing) {
    Object.assign(this, { api, listing, running: null });
    for (const action of ['export', 'delete']) $(`#${action}-folder`).addEventListener('click', () => this.run(action));
    $('#cancel-export').addEventListener('click', () => { this.isCancelled = true; });
  }

  // Both act on the whole prefix, so they are disabled while a search shows only part of it.
  draw() {
    const { query: { prefix, search, at }, rows } = this.listing;
    const isUnavailable = Boolean(this.running || search || !rows.size);
    $('#export-folder').disabled = isUnavailable;
    $('#delete-folder').disabled = isUnavailable || at > 0 || prefix === '';
    $('#cancel-export').hidden = this.running !== 'export';
  }

  async run(action) {
    Object.assign(this, { running: action, isCancelled: false });
    this.draw();
    await this[action](this.listing.query).catch((error) => report(`The ${action} failed: ${explain(error)}`, 'bad'));
    this.running = null;
  }

  ask(path, body) { return this.api.send(this.api.feed.origin(), path, body, { patienceMs: BULK_MS }); }

  // Each page becomes a Blob, which the browser can move to disk. A failed export saves no file.
  async export({ prefix, at }) {
    const parts = [];
    let page, revision = at, keys = 0;
    do {
      report(`Exporting … ${count(keys, 'key')}`);
      page = await this.ask('/v1/kv/range', { prefix, start_after: page?.entries.at(-1).key, limit: PAGE, at_revision: revision });
      if (this.isCancelled) return report('Export cancelled.');
      revision ||= page.revision;
      keys += page.entries.length;
      parts.push(new Blob([page.entries.map(line).join('')]));
    } while (page.more && page.entries.length);
    download(parts, `${shown(prefix).slice(0, 60).match(/[\p{L}\p{N}]+/gu)?.join('-') ?? 'keys'}-${revision}.jsonl`);
    return report(`Exported ${count(keys, 'key')} at revision ${number(revision)}.`, 'good');
  }

  async delete({ prefix }) {
    const { count: keys } = await this.ask('/v1/kv/range', { prefix, count_only: true });
    const detail = `This deletes every key that starts with ${shown(prefix)}, including those in subfolders. Export them first to keep a copy.`;
    if (!await confirmed(`Delete ${count(keys, 'key')}?`, detail, 'Delete')) return report('Not deleted.');
    report('Deleting …');
    const start = octets(prefix);
    const { deleted = 0 } = await this.ask('/v3/kv/deleterange', { key: base64(start), range_end: base64(rangeEnd(start)) });
    this.listing.pager.reset();
    this.listing.dueAt = 0;
    return report(`Deleted ${count(Number(deleted), 'key')}.`, 'good');
  }
}

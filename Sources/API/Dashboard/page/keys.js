// The Keys view: ties the listing, the editor and the key's history to the URL and the time bar.

import { $, h, note } from './dom.js';
import { Editor } from './editor.js';
import { FolderActions } from './folder.js';
import { Listing } from './listing.js';
import { record } from './route.js';
import { folders, fromOctets, isSame, octets, shown, typed } from './value.js';
import { Versions } from './versions.js';

// While time passes, the past is read anew no more often than this.
const TURN_MS = 200;
const TYPING_MS = 250;

export class KeysView {
  hasPast = true;

  // `roots`: the prefixes that the user may read.
  constructor(history, api, clock, roots) {
    Object.assign(this, { history, clock, roots, prefix: roots[0] ?? '', search: '', key: null });
    this.at = 0; // the revision on show; 0: the present
    this.turnedAt = 0;
    this.listing = new Listing(api, ({ name, folder }) => (folder ? this.go(name) : this.editor.open(name)));
    this.actions = new FolderActions(api, this.listing);
    this.versions = new Versions(history, api, (key, version) => this.editor.renew(key, version));
    this.editor = new Editor(api, (key) => this.select(key));
    $('#browse').addEventListener('submit', (event) => {
      event.preventDefault();
      this.go(typed(event.target.elements.prefix.value));
    });
    $('#search').addEventListener('input', ({ target }) => {
      clearTimeout(this.typing);
      this.typing = setTimeout(() => this.go(this.prefix, typed(target.value)), TYPING_MS);
    });
    if (roots.length > 1) $('#roots').append('You can read: ', ...roots.map((root) => this.shortcut(root, shown(root))));
  }

  // Coming from another view, a bare #keys resumes where the user left off.
  async opened(query) {
    const wasOpen = this.isOpen;
    let { key } = this;
    this.isOpen = true;
    if (query.size || wasOpen) {
      const [prefix, search, named] = ['prefix', 'search', 'key'].map((name) => typed(query.get(name) ?? ''));
      key = named || null;
      Object.assign(this, { search, prefix: query.has('prefix') ? prefix : folders(named).at(-1) ?? this.roots[0] ?? '' });
    }
    this.browse();
    this.isFollowingURL = true;
    if (!wasOpen) this.versions.opened();
    if (!isSame(key, this.key) && await this.editor.mayDiscard()) this.editor.load(key);
    this.record();
    this.isFollowingURL = false;
  }

  closed() {
    this.isOpen = false;
    clearTimeout(this.typing);
    this.listing.close();
    this.versions.closed();
  }

  draw({ time }) {
    const at = this.clock.isNow ? 0 : this.history.revision(time);
    if (at !== this.at && !this.isTurning && Date.now() - this.turnedAt > TURN_MS) this.turn(at);
    this.listing.draw();
    this.actions.draw();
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

  record(replace = this.isFollowingURL) {
    const { prefix, search, key } = this;
    // A key's own folder is implied, which gives each key one short URL.
    const isImplied = key && !search && isSame(prefix, folders(key).at(-1) ?? '');
    record('keys', isImplied ? { key } : { prefix: prefix || (key && ''), search: search || null, key }, { replace });
  }

  select(key) {
    this.key = key;
    this.versions.follow(key);
    this.listing.select(key);
    this.record();
  }

  go(prefix, search = '') {
    const refinesSearch = Boolean(search && this.search);
    clearTimeout(this.typing);
    Object.assign(this, { prefix, search });
    note($('#folder-note'), '');
    this.record(refinesSearch);
    this.browse();
  }

  shortcut(prefix, label) { return h('button', { type: 'button', onclick: () => this.go(prefix) }, label); }

  browse() {
    const { prefix, at } = this, search = at ? '' : this.search;
    if (!isSame(prefix, this.listing.query?.prefix)) this.drawPath();
    if (!isSame(typed($('#search').value), search)) $('#search').value = shown(search);
    $('#search').disabled = at > 0;
    const loaded = this.listing.show({ prefix, search, at });
    this.actions.draw();
    return loaded;
  }

  drawPath() {
    $('#browse').elements.prefix.value = shown(this.prefix);
    $('#crumbs').replaceChildren(this.shortcut('', 'All keys'), ...folders(this.prefix).map((folder, depth, all) =>
      this.shortcut(folder, shown(fromOctets(octets(folder).subarray(octets(all[depth - 1] ?? '').length))))));
  }
}

// What the chosen key was: its versions that are still kept, newest first, and what each of them changed.

import { drawDifference } from './diff.js';
import { $, arrange, h, moment, note, number, text } from './dom.js';
import { LeaseView } from './lease.js';
import { isSecret, masked } from './secret.js';
import { describe, isSame, shown } from './value.js';
import { Watch, escaped } from './watch.js';

// Versions on show at first, and how many times more each time that somebody asks for older ones.
const MOST = 50;
const MORE = 4;
// Revisions of the store that are looked through for them at first; ten times more until there are enough.
const REACH = 1_000;
const RETRY_MS = 700;
// Large values take longer to compare: the rest is for the next frame.
const FRAME_MS = 10;
// A key that changes all the time is drawn so often.
const EVERY_MS = 200;

export class Versions {
  // `renewed` is told when somebody has set the key.
  constructor(history, api, renewed) {
    Object.assign(this, { history, api, renewed });
    this.lease = new LeaseView(api);
    this.key = null;
    this.versions = [];
    $('#older').addEventListener('click', () => {
      this.most *= MORE;
      this.read();
    });
  }

  follow(key) {
    if (isSame(key, this.key)) return;
    this.closed();
    text($('#key-gone'), '');
    Object.assign(this, { key, most: MOST, reach: REACH, versions: [], isDrawn: false, drawnAt: 0 });
    this.lease.follow(key);
    this.note('');
    this.opened();
  }

  opened() { if (this.key !== null) this.read(); }

  closed() {
    this.reading = null;
    this.watch?.close();
  }

  // From a revision of the past on, and then whatever comes.
  async read() {
    const { key } = this;
    const reading = {};
    this.reading = reading;
    try {
      const { revision, compacted_revision: earliest } = await this.api.ask('/v1/cluster/status');
      const now = await this.api.kv('get', { key });
      // Changes of other keys behind its last one need not be waited for.
      const last = now.value ? now.revision : revision;
      const start = Math.max(earliest, last - this.reach);
      const before = start > 0 ? await this.api.kv('get', { key, at_revision: start }) : {};
      if (this.reading !== reading) return;
      const versions = before.value ? [before] : [];
      this.watch?.close();
      const watch = new Watch(() => this.api.feed.second(), `key=${escaped(key)}`, start + 1, {
        take: (changes, told) => {
          versions.push(...changes);
          // One more than is shown, to compare with.
          const tooMany = versions.length - this.most - 1;
          if (tooMany > 0) versions.splice(0, tooMany);
          if (versions === this.versions) return this.take(changes);
          if (told < last) return;
          if (versions.length <= this.most && start > earliest) {
            this.reach *= 10;
            watch.close();
            return this.read();
          }
          Object.assign(this, { versions, isDrawn: false, drawnAt: 0 });
          this.tell();
        },
        lost: () => this.read(),
      });
      this.watch = watch;
      this.note('');
    } catch (error) {
      if (this.reading !== reading) return;
      // What was about to be read may just have been compacted.
      if (error.code !== 'OUT_OF_RANGE') this.note(error.message, 'bad');
      if (error.isFinal && error.code !== 'OUT_OF_RANGE') return;
      setTimeout(() => { if (this.reading === reading) this.read(); }, RETRY_MS);
    }
  }

  // What happens while one looks.
  take(changes) {
    if (!changes.length) return;
    this.isDrawn = false;
    const last = changes.at(-1);
    last.time = Date.now();
    last.ranOut = !last.value && this.lease.isOver;
    this.tell();
  }

  // Whoever read the key before may not know its last change.
  tell() {
    const last = this.versions.at(-1);
    if (last?.value) {
      this.lease.renew(this.key);
      this.renewed(this.key, last);
    } else {
      this.lease.follow(null);
    }
  }

  // `at`: the revision on show; 0: the present.
  draw(at) {
    $('#key-history').hidden = this.key === null;
    if (!at) this.lease.draw();
    if (this.key === null) return;
    if (this.at === at && (this.isDrawn || Date.now() - this.drawnAt < EVERY_MS)) return;
    text($('#key-history bdi'), shown(this.key));
    const { versions } = this;
    const began = performance.now();
    let place = versions.length;
    while (place > 0 && performance.now() - began < FRAME_MS) versions[place -= 1].item ??= this.item(versions[place], versions[place - 1]);
    Object.assign(this, { isDrawn: place === 0, drawnAt: place === 0 ? Date.now() : 0, at });
    arrange($('#versions'), versions.slice(-this.most).filter(({ item, revision }) => item && (!at || revision <= at)).map(({ item }) => item).reverse());
    $('#older').hidden = versions.length <= this.most;
    const last = versions.at(-1);
    const isGone = !at && last && !last.value;
    text($('#key-gone'), isGone ? `The key was deleted at revision ${number(last.revision)}.${last.ranOut ? ' Its lease expired.' : ''}` : '');
  }

  item(version, before) {
    const { revision, value, created } = version;
    const time = version.time ?? this.history.reached(revision);
    const what = !value ? 'deleted' : created === revision ? 'created' : isSame(value, before?.value) ? 'unchanged' : null;
    const head = [h('b', {}, `Revision ${number(revision)}`),
      h('span', { class: 'quiet' }, [time && moment(time), what, value && describe(value)].filter(Boolean).join(' · '))];
    if (!value) return h('li', {}, h('div', { class: 'line' }, ...head));
    // Of the oldest that is kept, nobody knows what it changed.
    const old = before ? before.value : created === revision ? undefined : value;
    const restore = h('button', {
      type: 'button', 'data-writes': true, class: 'small subtle', 'aria-label': `Restore revision ${revision}`, onclick: () => this.restore(version),
    }, 'Restore');
    return h('li', {}, h('div', { class: 'line' }, ...head, restore),
      masked([old, value].some((one) => isSecret(this.key, one?.data)), () => drawDifference(old, value) ?? ''));
  }

  // Only while the key is as this page shows it: nobody's work is lost.
  async restore({ revision, value }) {
    const { key } = this;
    const last = this.versions.at(-1);
    const lease = last.value && this.lease.lease;
    try {
      const answer = await this.api.kv('transact', {
        compare: [{ key, modified: last.value ? last.revision : 0 }], operations: [{ set: { key, value, ...(lease ? { lease } : {}) } }],
      });
      if (answer.succeeded) this.note(`Restored revision ${number(revision)} as revision ${number(answer.revision)}.`, 'good');
      else this.note('Not restored: another client just changed the key. Review the change and retry.', 'bad');
    } catch (error) {
      this.note(error.notApplied ? error.message : `${error.message} (it may or may not have been restored)`, 'bad');
    }
  }

  note(words, tone) { note($('#versions-note'), words, tone); }
}

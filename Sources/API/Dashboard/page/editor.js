// The form for one key. It sends only what was edited, and replaces only the revision that its user has seen or agreed to replace.

import { $, confirmed, note, number, text } from './dom.js';
import { preview } from './preview.js';
import { relay } from './relay.js';
import { isSecret, revealButton } from './secret.js';
import { FORMATS, describe, formatOf, isSame, shown, typed } from './value.js';

const EMPTY = { data: '' };

export const explain = (error) => (error.code === 'OUT_OF_RANGE' ? 'Compacted: that revision is no longer available.'
  : error.notApplied === false ? `${error.message} (it may or may not have been applied)` : error.message);

export class Editor {
  // `chosen` is told which key the form shows, or null.
  constructor(api, chosen) {
    Object.assign(this, { api, chosen });
    this.at = 0; // the revision on show; 0: the present
    this.form = $('#key-form');
    this.fields = this.form.elements;
    this.fill(null, {});
    this.form.addEventListener('submit', (event) => {
      event.preventDefault();
      this.act(event.submitter.value);
    });
    this.fields.value.addEventListener('input', () => this.mark());
    this.fields.suffix.addEventListener('keydown', (event) => {
      if (event.key !== 'Enter') return;
      event.preventDefault();
      $('[value=append]', this.form).click();
    });
    $('#formats').addEventListener('change', () => this.convert(this.fields.kind.value));
    $('#new-key').addEventListener('click', () => this.open(null));
    addEventListener('beforeunload', (event) => { if (this.isEdited || this.draft) event.preventDefault(); });
  }

  // Null while the field cannot be read in its format.
  get value() {
    try { return FORMATS[this.format].read(this.fields.value.value); } catch { return null; }
  }

  get isEdited() { return this.base.value ? !isSame(this.value, this.base.value) : this.fields.value.value !== ''; }

  note(words, tone) { note($('#key-note'), words, tone); }

  mark() { $('#unsaved').hidden = !this.isEdited; }

  write(format, content) {
    this.format = format;
    this.fields.kind.value = format;
    this.fields.value.value = content;
    text($('#format-help'), FORMATS[format].help);
    this.mark();
  }

  drawPreview() {
    const { key, value } = this.base;
    if (!isSame(key, this.revealed)) this.revealed = null;
    $('#raw').hidden = Boolean(value) && this.revealed === null && isSecret(key, value.data);
    if ($('#raw').hidden) {
      $('#preview').replaceChildren(revealButton(() => {
        this.revealed = key;
        this.drawPreview();
      }));
      return;
    }
    const { nodes, replacesRaw } = preview(this.base.value ?? EMPTY);
    const scrolled = $('#preview .code')?.scrollTop ?? 0;
    $('#preview').replaceChildren(...nodes);
    $('#preview .code')?.scrollTo(0, scrolled);
    $('#raw summary').hidden = !nodes.length;
    // A new version of the same key leaves the editor as the user set it.
    if (!nodes.length || replacesRaw !== this.replacesRaw) $('#raw').open = !replacesRaw || this.isEdited;
    this.replacesRaw = replacesRaw;
  }

  // `base` is the stored state that the edits start from.
  fill(key, { value, revision }) {
    const format = formatOf(value ?? EMPTY);
    this.base = { key, value, revision };
    this.write(format, FORMATS[format].write(value ?? EMPTY));
    this.drawPreview();
    if (value) this.note(`Revision ${number(revision)}; ${describe(value)}.${this.at ? ' Earlier revisions are read-only.' : ''}`);
    else if (key === null) this.note('Select a key, or enter a new name.');
    else this.note(this.at ? `Key ${shown(key)} did not exist at that revision.` : `Key ${shown(key)} not found. Set creates it.`);
  }

  // Shows the same value in another format. Only the change between text and list is an edit: lines become items, or items lines.
  convert(format) {
    const { value, fields } = this;
    if (value && FORMATS[format].holds(value)) return this.write(format, FORMATS[format].write(value));
    const isRetyped = [format, this.format].every((one) => one === 'data' || one === 'list');
    if (!this.at && (isRetyped || !value || fields.value.value === '')) return this.write(format, fields.value.value);
    fields.kind.value = this.format;
    return this.note('That format cannot show this value without changing it.', 'bad');
  }

  // Somebody has set the key. Edits stay.
  renew(key, version) {
    if (this.isBusy) this.missed = [key, version];
    if (this.at || this.isBusy || !isSame(key, this.base.key) || version.revision <= this.base.revision) return;
    if (this.isEdited) this.note(`The key has changed in revision ${number(version.revision)}. Your edits are still here.`, 'warn');
    else if (this.fields.key.value === shown(key)) this.fill(key, version);
  }

  // Goes to a revision, or to the present. Edits wait there.
  async turn(at) {
    const { key, value, suffix } = this.fields;
    if (!this.at && this.isEdited) this.draft = { base: this.base, name: key.value, format: this.format, content: value.value };
    this.at = at;
    value.readOnly = at > 0 || Boolean(relay?.read_only);
    for (const control of [suffix, $('#new-key'), ...this.form.querySelectorAll('button:not([value=get])')]) control.disabled = at > 0;
    if (at || !this.draft) return this.read(key.value ? typed(key.value) : null);
    const { base, name, format, content } = this.draft;
    Object.assign(this, { base, draft: null, reading: null });
    key.value = name;
    this.write(format, content);
    this.drawPreview();
    this.chosen(base.key);
    return this.note('Your edits have been restored.');
  }

  async mayDiscard() { return !this.isEdited || confirmed('Discard your edits?', 'The editor has unsaved changes.', 'Discard'); }

  async open(key) {
    if (!await this.mayDiscard()) return;
    if (key === null) this.fields.key.focus();
    await this.load(key);
  }

  async load(key) {
    this.fields.key.value = key === null ? '' : shown(key);
    if (key !== null) this.form.scrollIntoView({ block: 'nearest' });
    await this.read(key);
  }

  async read(key) {
    const reading = Symbol('reading');
    this.reading = reading;
    this.chosen(key);
    // One key's value never stands under another's name.
    if (key === null || !isSame(key, this.base.key) || this.isEdited) this.fill(key, {});
    if (key === null) return;
    if (!this.base.value) this.note('Reading …');
    const { base } = this;
    const found = await this.api.kv('get', { key, ...(this.at ? { at_revision: this.at } : {}) }).catch((error) => ({ error }));
    // The key's watch may have brought a newer version meanwhile.
    if (this.reading !== reading || (this.base !== base && this.base.revision > found.revision)) return;
    if (this.isEdited) this.note('Your edits are still here.'); else this.fill(key, found);
    if (found.error) this.note(explain(found.error), 'bad');
  }

  async act(action) {
    const key = typed(this.fields.key.value);
    if (action === 'get') return this.open(key);
    if (this.isBusy) return undefined;
    Object.assign(this, { isBusy: true, missed: null });
    this.note('Waiting for the cluster …');
    await this[action](key).catch((error) => this.note(explain(error), 'bad'));
    this.isBusy = false;
    if (this.missed) this.renew(...this.missed);
    return this.mark();
  }

  // Applies an operation unless the key has changed since `found`. Returns the new revision.
  async replace(key, found, operation) {
    const { succeeded, revision } = await this.api.kv('transact', { compare: [{ key, modified: found.value ? found.revision : 0 }], operations: [operation] });
    if (!succeeded) throw new Error('Not applied: another client just changed the key.');
    return revision;
  }

  // Records a write of this form's, unless the form has moved on to another key or time.
  settle(base, words) {
    if (!this.at && isSame(typed(this.fields.key.value), base.key)) {
      this.base = base;
      this.drawPreview();
      this.chosen(base.key);
    }
    this.note(words, 'good');
  }

  async set(key) {
    const value = FORMATS[this.format].read(this.fields.value.value);
    const seen = isSame(key, this.base.key) && this.base.value ? this.base : null;
    const found = await this.api.kv('get', { key });
    if (seen && found.value && isSame(value, seen.value)) return this.note('No changes to save.');
    if (found.value ? found.revision !== seen?.revision : seen) {
      const why = found.value ? `This overwrites a value that you have not seen: revision ${number(found.revision)}, ${describe(found.value)}.` : 'It was deleted after you opened it.';
      if (!await confirmed(`Set ${shown(key)} anyway?`, why, 'Set anyway')) return this.note('Not set.');
    }
    const revision = await this.replace(key, found, { set: { key, value, ...(found.lease ? { lease: found.lease } : {}) } });
    return this.settle({ key, value, revision }, `Saved at revision ${number(revision)}.`);
  }

  async append(key) {
    const { suffix } = this.fields;
    if (this.isEdited) throw new Error('Save your edits with Set first, or discard them with Read.');
    if (suffix.value === '') throw new Error('Enter the text to append.');
    const addition = this.value?.list ? { item: suffix.value } : { suffix: this.format === 'hex' ? FORMATS.hex.read(suffix.value).data : suffix.value };
    await this.api.kv('append', { key, ...addition });
    suffix.value = '';
    if (!this.isEdited && isSame(typed(this.fields.key.value), key)) await this.read(key);
  }

  async delete(key) {
    const found = await this.api.kv('get', { key });
    if (!found.value) throw new Error(`Key ${shown(key)} not found.`);
    if (!await confirmed(`Delete ${shown(key)}?`, `Revision ${number(found.revision)}; ${describe(found.value)}.`, 'Delete')) return this.note('Not deleted.');
    const revision = await this.replace(key, found, { delete: { key } });
    if (!this.isEdited && isSame(typed(this.fields.key.value), key)) this.fill(key, {});
    return this.settle({ key, revision }, 'Deleted. You can restore it until its history is compacted.');
  }
}

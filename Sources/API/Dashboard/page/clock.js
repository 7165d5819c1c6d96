// Which moment the page shows: now, or one of those that were recorded.

import { $, attribute, moment, text } from './dom.js';

// Now is shown a little late, so that what flies between two members has arrived from both of them.
const DELAY_MS = 200;
const REPLAY_SPEED = 0.25;

export class Clock {
  constructor(history) {
    this.history = history;
    this.at = null; // null: now
    this.span = null; // the part of the recording that the slider covers; null: all
    this.isRunning = true;
    this.speed = 1;
    this.last = Date.now();
    this.isHeld = false;
    $('#pause').addEventListener('click', () => this.pause());
    $('#now').addEventListener('click', () => this.toNow());
    $('#speed').addEventListener('change', (event) => {
      this.speed = Number(event.target.value);
      // Slower than life means to fall behind it.
      if (this.speed !== 1 && this.at === null) this.at = this.now;
    });
    const slider = $('#moment');
    slider.addEventListener('input', () => this.scrub(slider.valueAsNumber / 1000));
    slider.addEventListener('pointerdown', () => { this.isHeld = true; });
    addEventListener('pointerup', () => { this.isHeld = false; });
  }

  get now() { return Date.now() - DELAY_MS; }
  get time() { return this.at ?? this.now; }
  get isNow() { return this.at === null; }

  pause() {
    if (this.isRunning) {
      this.at = this.time;
      this.isRunning = false;
    } else {
      if (this.at >= this.span?.to) this.at = this.span.from;
      this.isRunning = true;
    }
  }

  // Plays this part slowly, and pauses at its end.
  replay(from, to) {
    Object.assign(this, { span: { from, to }, at: from, isRunning: true, speed: REPLAY_SPEED });
    $('#speed').value = String(REPLAY_SPEED);
  }

  get range() {
    const { start } = this.history;
    return { from: Math.max(start, this.span?.from ?? 0), to: Math.max(start, Math.min(this.now, this.span?.to ?? Infinity)) };
  }

  toNow() {
    this.at = null;
    this.span = null;
    this.isRunning = true;
    this.speed = 1;
    $('#speed').value = '1';
  }

  scrub(part) {
    const { from, to } = this.range;
    if (part >= 1 && !this.span) return this.toNow();
    this.at = from + (to - from) * part;
  }

  // Once in each frame.
  tick() {
    const wall = Date.now();
    const passed = wall - this.last;
    this.last = wall;
    if (this.at !== null && this.isRunning && !this.isHeld) {
      this.at += passed * this.speed;
      if (this.at >= this.span?.to) Object.assign(this, { at: this.span.to, isRunning: false });
      else if (this.at >= this.now && this.speed >= 1) this.toNow();
    }
    const { from: start, to: end } = this.range;
    this.at = this.at === null ? null : Math.max(this.at, start);
    if (!this.isHeld) $('#moment').value = this.isNow ? 1000 : Math.round(1000 * (this.at - start) / Math.max(1, end - start));
    text($('#earliest'), moment(start));
    text($('#pause'), this.isRunning ? 'Pause' : 'Play');
    $('#now').disabled = this.isNow;
    document.body.classList.toggle('then', !this.isNow);
    text($('#shown'), this.isNow ? 'Showing now' : `Showing ${moment(this.at)}, ${((this.now - this.at) / 1000).toFixed(1)} s ago`);
    attribute($('#moment'), 'aria-valuetext', $('#shown').textContent);
  }
}

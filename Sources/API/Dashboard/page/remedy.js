// Which of the members' remedies to show, and what that leaves of the verdict's advice. The rules are those of Remedies.swift and
// ClusterHealth+Observer.swift.

import { $, h, listed } from './dom.js';

const REMEDY = /Remedy for cluster ([0-9a-f]+): .*/s;
const CODE = /\b[a-z]+-[0-9a-f]{10,}\b/g;
const CODE_OR_FLAG = new RegExp(`(${CODE.source}|--[a-z-]+)`);
const START = /^Start (.+), or check the network\.$/;

const ofKind = (kind, { codes }) => codes.filter((code) => code.startsWith(`${kind}-`));
const contains = ({ codes }, others) => others.every((code) => codes.includes(code));

// A member's message without its remedy.
export const causeIn = (message) => message.replace(REMEDY, '').replace(/\. $/, '');

// `messages`: [{ name, message }]. `led`: the ids of the clusters that have a leader.
export function chooseRemedies(messages, led = []) {
  const offers = messages.flatMap(({ name, message }) => {
    const [text, id] = REMEDY.exec(message ?? '') ?? [];
    return text ? [{ name, text, id, codes: [...new Set(text.match(CODE))] }] : [];
  });
  // A follow code names the replaced cluster only by a digest, and without TLS a browser computes none. So it replaces every other one.
  const isReplaced = (id) => offers.flatMap((offer) => ofKind('follow', offer)).some((code) => !code.startsWith(`follow-${id}`));
  const isLed = (id) => led.some((each) => BigInt(each) === BigInt(`0x${id}`));
  const current = offers.filter((offer) => ofKind('follow', offer).length || !(isLed(offer.id) || isReplaced(offer.id)));
  const candidates = current.map((offer) => disagreement(offer, current) ?? offer).sort((a, b) => b.codes.length - a.codes.length);
  const isCovered = ({ id, codes }, earlier) => earlier.some((other) => (codes.length ? contains(other, codes) : other.id === id));
  return candidates.filter((offer, place) => !isCovered(offer, candidates.slice(0, place))).map(({ text }) => text);
}

function disagreement(offer, offers) {
  const rebuilds = offers.filter((other) => other.id === offer.id && ofKind('rebuild', other).length);
  const all = rebuilds.flatMap((other) => ofKind('rebuild', other));
  const onlyFollows = offer.codes.length && !rebuilds.includes(offer);
  if (!all.length || onlyFollows || rebuilds.some((other) => contains(other, all))) return null;
  const text = `Remedy for cluster ${offer.id}: ${listed(rebuilds.map(({ name }) => name))} offer different rebuilds, so they do not all reach each other. `
    + 'Repair the network between them.';
  return { id: offer.id, codes: [], text };
}

// `running`: the names of the members that answer this browser.
export function correctAdvice({ level, advice }, running, hasRemedy) {
  return advice.split(/(?<=\.) /).flatMap((sentence) => {
    if (hasRemedy && sentence.endsWith('docs/operate/recovery.md.')) return [];
    const names = START.exec(sentence)?.[1].split(/, | and /);
    if (!names) return [sentence];
    const stopped = hasRemedy && level === 'down' ? [] : names.filter((name) => !running.includes(name));
    const cutOff = names.filter((name) => running.includes(name));
    const fact = cutOff.length === 1 ? 'runs, but the others cannot connect to it' : 'run, but the others cannot connect to them';
    return [stopped.length && `Start ${listed(stopped)}, or check the network.`,
      cutOff.length && `${listed(cutOff)} ${fact}: check the network and the certificates.`].filter(Boolean);
  }).join(' ');
}

// Only when they change, so that a selection stays. One click selects a whole code.
export function drawRemedies(texts) {
  const node = $('#remedies');
  node.hidden = !texts.length;
  if (node.textContent === texts.join('')) return;
  node.replaceChildren(...texts.map((words) => h('p', {}, words.split(CODE_OR_FLAG).map((part, place) => (place % 2 ? h('code', {}, part) : part)))));
}

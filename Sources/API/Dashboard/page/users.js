// The Users view: users, roles and permissions. Every read is audited, so the view reloads only on request.

import { $, count, h, note, size } from './dom.js';
import { digits } from './feed.js';
import { link } from './route.js';
import { hex, shown } from './value.js';

const badge = (words, tone = 'idle') => h('span', { class: 'badge', 'data-tone': tone }, words);
const row = (name, ...cells) => h('tr', {}, h('th', { scope: 'row' }, shown(name)), cells.map((cell) => h('td', {}, cell.length ? cell : '–')));

function scope({ start, end, prefix }) {
  if (prefix) return start === '' ? ['all keys'] : ['prefix ', h('a', { href: link('keys', { prefix: start }) }, shown(start))];
  if (end && hex(end).join('') === `${hex(start).join('')}00`) return ['key ', h('a', { href: link('keys', { key: start }) }, shown(start))];
  return ['keys from ', h('code', {}, shown(start)), ...(end ? [' up to but excluding ', h('code', {}, shown(end))] : [])];
}

function grants({ name, administers, permissions }) {
  if (name === 'root') return [badge('full access', 'warn')];
  const lines = permissions.map((one) => h('div', {}, badge(['read', 'write'].filter((right) => one[right]).join(', ')), ' ', scope(one)));
  return administers ? [h('div', {}, badge('cluster administration', 'warn')), ...lines] : lines;
}

function rateLimit(user) {
  const [requests, bytes] = [user.requests_per_second, user.bytes_per_second].map((limit) => Number(digits(limit)));
  return [requests && `${count(requests, 'request')}/s`, bytes && `${size(bytes)}/s`].filter(Boolean).join(', ');
}

function fill(table, rows, empty) {
  table.tBodies[0].replaceChildren(...rows.length ? rows : [h('tr', {}, h('td', { colspan: table.rows[0].cells.length, class: 'quiet' }, empty))]);
}

export class UsersView {
  constructor(api) {
    this.api = api;
    $('#reload-users').addEventListener('click', () => this.opened());
  }

  opened() { this.api.ask('/v1/auth/describe').then((report) => this.show(report), (error) => note($('#users-note'), error.message, 'bad')); }

  show({ enabled, users, roles }) {
    // The root role is built in, whether or not it was added.
    if (!roles.some(({ name }) => name === 'root')) roles.push({ name: 'root' });
    const holders = new Map(roles.map(({ name }) => [shown(name), []]));
    for (const user of users) for (const role of user.roles) holders.get(shown(role))?.push(shown(user.name));
    note($('#users-note'), enabled ? 'Authentication is enabled.' : 'Authentication is disabled: every client that can connect has full access.', enabled ? 'good' : 'warn');
    fill($('#users'), users.map((user) => row(user.name, user.roles.map(shown).join(', '), user.has_password ? 'Set' : 'None', rateLimit(user))), 'No users.');
    fill($('#roles'), roles.map((role) => row(role.name, grants(role), holders.get(shown(role.name)).join(', '))));
  }
}

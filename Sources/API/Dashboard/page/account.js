// Signing in and out. The token is a cookie that no script reads; a browser with a certificate needs none.

import { $, text } from './dom.js';
import { url } from './feed.js';
import { HOME, relay } from './relay.js';

const RETRY_MS = 700;

const post = (origin, path, body) => fetch(`${origin}/v1/auth/${path}`, {
  method: 'POST', body: JSON.stringify(body), credentials: 'include', headers: { 'Content-Type': 'application/json' }, signal: AbortSignal.timeout(8_000),
});

// A cookie belongs to a host: one member of each other host.
async function otherHosts() {
  const { members = [] } = await (await fetch('/v1/cluster/status')).json();
  const origins = members.filter((member) => member.http_address).map((member) => url(member.http_address));
  const byHost = new Map(origins.map((origin) => [new URL(origin).hostname, origin]));
  byHost.delete(location.hostname);
  return [...byHost.values()];
}

// Why a member that runs does not serve; null for any other response.
async function refusalIn(answer) {
  const body = answer?.status === 503 ? await answer.json().catch(() => null) : null;
  return body?.message ? body : null;
}

function signIn() {
  const form = $('#sign-in');
  document.body.classList.add('signed-out');
  form.elements.user.focus();
  return new Promise((resolve) => {
    form.onsubmit = async (event) => {
      event.preventDefault();
      const attempt = { user: form.elements.user.value, password: form.elements.password.value, cookie: true };
      const answer = await post('', 'sign-in', attempt).catch(() => null);
      if (!answer?.ok) return text($('#sign-in-note'), answer ? (await answer.json()).message : 'the member is not responding');
      for (const origin of await otherHosts()) post(origin, 'sign-in', attempt).catch(() => {}); // it is shown as wanting a sign-in
      form.reset();
      document.body.classList.remove('signed-out');
      return resolve();
    };
  });
}

async function signOut() {
  await Promise.allSettled(['', ...await otherHosts()].map((origin) => post(origin, 'sign-out', {})));
  location.reload();
}

// Waits until somebody is signed in, where that is needed. Gives what the page may show to them. Meanwhile `refused` gets the
// reason why the member does not serve.
export async function enter(refused) {
  for (;;) {
    const answer = await fetch(`${HOME}/v1/auth/whoami`).catch(() => null);
    if (answer?.ok) return welcome(await answer.json());
    const refusal = await refusalIn(answer);
    if (refusal) refused(refusal);
    if (relay && answer?.status === 401) text($('#summary'), 'The cluster does not accept the credentials of swiftwater dashboard. Restart that command.');
    await (answer?.status === 401 && !relay ? signIn() : new Promise((resolve) => { setTimeout(resolve, RETRY_MS); }));
  }
}

function welcome({ enabled, user, roles, administers, permissions }) {
  $('#account').hidden = !enabled;
  text($('#account span'), user ?? '');
  $('#account button').onclick = signOut;
  $('#account button').hidden = Boolean(relay);
  $('#read-only').hidden = !relay?.read_only;
  const prefixes = permissions.filter((keys) => keys.read && keys.prefix).map((keys) => keys.start);
  const readsAll = prefixes.includes('');
  return { administers, readsAll, isRoot: !enabled || roles.includes('root'), roots: readsAll ? [''] : [...new Set(prefixes)] };
}

// When a stream has ended: the token may have. Gives the reason if the member does not serve.
export async function leaveIfSignedOut() {
  const answer = await fetch(`${HOME}/v1/auth/whoami`).catch(() => null);
  if (answer?.status === 401) location.reload();
  return refusalIn(answer);
}

// Appends 200 items exactly once, through the JSON API. Usage: node append.mjs HOST:PORT,…

const members = process.argv[2].split(',');
let current = 0;

// Tries the members in turn for 30 seconds. That is safe for reads, and for writes with a request_id.
async function call(path, request) {
  const deadline = Date.now() + 30_000;
  for (;;) {
    let response;
    try {
      // The timeout is what gets us away from a frozen member.
      response = await fetch(`http://${members[current]}/v1/${path}`, {
        method: 'POST', body: JSON.stringify(request), signal: AbortSignal.timeout(2_000),
      });
      if (response.ok) return await response.json();
      throw new Error(`${path}: HTTP ${response.status}: ${await response.text()}`);
    } catch (error) {
      const isRefused = response && !response.ok && ![429, 503].includes(response.status);
      if (isRefused || Date.now() > deadline) throw error;
    }
    current = (current + 1) % members.length;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

const { session_id } = await call('cluster/open-session', {});
for (let number = 1; number <= 200; number++) {
  // A retry repeats the sequence, so the cluster applies the write once.
  const request_id = { session_id, sequence: number, lowest_awaited: number };
  await call('kv/append', { key: 'example/javascript', item: String(number), request_id });
  if (number % 50 === 0) console.log(`appended ${number}`);
}

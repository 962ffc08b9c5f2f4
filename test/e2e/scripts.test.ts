import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { freePorts } from '../fixtures/free-ports.ts';

/*
 * Tests `scripts/run.sh`, `scripts/stop.sh` and the compatibility endpoints `/hello` and `/submit`.
 */

const run = promisify(execFile);
type Body = Readonly<Record<string, unknown>>;

test('run.sh starts servers that all accept /submit, and stop.sh stops them', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-run-'));
  const [http = 0, port = 0] = await freePorts(2);
  const env = {
    ...process.env,
    RAFT_RUN_DIR: folder,
    RAFT_HTTP_PORT: String(http),
    RAFT_PORT: String(port),
    RAFT_WITHOUT_CONTAINERS: '1',
  };
  const script = (name: string) => run('sh', [`scripts/${name}`], { env });
  t.teardown(async () => {
    await script('stop.sh');
    rmSync(folder, { recursive: true });
  });
  t.regex((await script('run.sh')).stdout, /^3 servers run as/);
  const ask = async (place: number, path: string, body?: string, headers = {}) => {
    const answer = await fetch(`http://127.0.0.1:${http + place}${path}`, {
      headers: { 'content-type': 'application/json', ...headers },
      ...(body === undefined ? {} : { method: 'POST', body }),
    });
    return { status: answer.status, body: (await answer.json()) as Body };
  };

  const { leader } = (await ask(0, '/hello')).body;
  for (const place of [0, 1, 2]) {
    const command = `{"id":${place},"command":{"set":"x"}}`;
    t.like(await ask(place, '/submit', command), { status: 200, body: { id: String(place) } });
    // A command with the same ID is deduplicated, even on another server.
    t.like((await ask((place + 1) % 3, '/submit', command)).body, { duplicate: true });
    const alone = await ask(place, '/submit', command, { 'x-no-forward': '1' });
    const leads = leader === `n${place}`;
    t.is(alone.status, leads ? 200 : 421, JSON.stringify(alone.body));
    if (leads) continue;
    const door = `http://127.0.0.1:${http + Number(String(leader).slice(1))}`;
    t.like(alone.body, { title: 'Not a leader', leader, leader_address: door });
  }
  t.like(await ask(0, '/submit'), { status: 405, body: { title: 'Invalid request method' } });
  const broken = await ask(0, '/submit', '{"id"');
  t.like(broken, { status: 400, body: { title: 'Error parsing request body' } });
  await t.throwsAsync(script('run.sh'), { message: /already running/ });
  t.is((await script('stop.sh')).stdout, 'All servers have stopped.\n');
});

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
  const request = async (index: number, path: string, body?: string, headers = {}) => {
    const response = await fetch(`http://127.0.0.1:${http + index}${path}`, {
      headers: { 'content-type': 'application/json', ...headers },
      ...(body === undefined ? {} : { method: 'POST', body }),
    });
    return { status: response.status, body: (await response.json()) as Body };
  };

  const { leader } = (await request(0, '/hello')).body;
  for (const index of [0, 1, 2]) {
    const command = `{"id":${index},"command":{"set":"x"}}`;
    t.like(await request(index, '/submit', command), { status: 200, body: { id: String(index) } });
    // A command with the same ID is deduplicated, even on another server.
    t.like((await request((index + 1) % 3, '/submit', command)).body, { duplicate: true });
    const unforwarded = await request(index, '/submit', command, { 'x-no-forward': '1' });
    const isLeader = leader === `n${index}`;
    t.is(unforwarded.status, isLeader ? 200 : 421, JSON.stringify(unforwarded.body));
    if (isLeader) continue;
    const leaderUrl = `http://127.0.0.1:${http + Number(String(leader).slice(1))}`;
    t.like(unforwarded.body, { title: 'Not a leader', leader, leader_address: leaderUrl });
  }
  t.like(await request(0, '/submit'), { status: 405, body: { title: 'Invalid request method' } });
  const broken = await request(0, '/submit', '{"id"');
  t.like(broken, { status: 400, body: { title: 'Error parsing request body' } });
  await t.throwsAsync(script('run.sh'), { message: /already running/ });
  t.is((await script('stop.sh')).stdout, 'All servers have stopped.\n');
});

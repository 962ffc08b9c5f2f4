import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import pLimit from 'p-limit';
import { findCommand } from '../cli/list-commands.ts';
import {
  benchRow,
  gatewayRows,
  grpcRows,
  toArguments,
  writeInputFiles,
} from '../cli/url-commands.ts';
import { allowOnly } from '../fixtures/cli-runner.ts';
import { CliSession } from '../fixtures/cli-session.ts';
import { TestSecurity } from '../fixtures/test-security.ts';

/** Most of these processes only wait for their deadline. */
const concurrency = 16;

const page = '<!doctype html>\n<html>\n<body>Welcome</body>\n</html>\n';
const respond =
  (status: number, type: string, body: string): RequestListener =>
  (_, response) =>
    response.writeHead(status, { 'content-type': type }).end(body);

const endpoints: Readonly<Record<string, RequestListener>> = {
  '404 and HTML': respond(404, 'text/html', page),
  '200 and HTML': respond(200, 'text/html', page),
  '200 and {"ok":true}': respond(200, 'application/json', '{"ok":true}'),
  nothing: () => undefined,
};

/** The first row of each command, and of each command of `kv`. */
const rows = [...Object.values(gatewayRows).flat(), ...grpcRows, benchRow]
  .map(row => ({ row, name: /^kv \w+/.exec(row.line)?.[0] ?? findCommand(row) }))
  .filter(({ name }, index, all) => all.findIndex(other => other.name === name) === index)
  .map(({ row }) => row);

for (const [response, listener] of Object.entries(endpoints)) {
  test.serial(`every command fails cleanly if the URL responds with ${response}`, async t => {
    const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
    t.teardown(() => rmSync(folder, { recursive: true }));
    const security = await TestSecurity.create(folder, []);
    const identity = { kind: 'gateway', name: 'other' } as const;
    const { cert, key } = await security.issue(identity, { hosts: ['127.0.0.1'] });
    const server = createServer({ cert, key }, listener).listen(0, '127.0.0.1');
    await once(server, 'listening');
    t.teardown(() => void server.close().closeAllConnections());
    const { port } = server.address() as AddressInfo;
    const url = `https://127.0.0.1:${port}`;
    const address = `127.0.0.1:${port}`;
    const settings = { nodes: { n0: address }, security: security.settings('require') };
    const config = join(folder, 'cluster.json');
    writeFileSync(config, JSON.stringify(settings));
    writeInputFiles(folder);
    const values = {
      ADDRESS: address,
      CONFIG: config,
      LEASE: '1',
      INSTANCE: 'a',
      ID: '0'.repeat(16),
    };
    const flags = ['--url', url, '--ca', security.caFile, '--token-file', security.tokenFile];
    const idleSessions: CliSession[] = [];
    await pLimit(concurrency).map(rows, async row => {
      const args = toArguments(row, values, flags);
      const session = idleSessions.pop() ?? new CliSession(folder, allowOnly(url));
      t.teardown(() => session.close());
      const { code, stdout, stderr } = await session.run(args);
      idleSessions.push(session);
      const label = `${row.line.slice(0, 80)}: ${stdout}${stderr}`;
      // `doctor` reports the failure as its finding.
      const isFinding = row.line === 'doctor' && stderr === '';
      t.is(code, 1, label);
      t.true((isFinding ? stdout : stderr).includes(address), label);
      if (isFinding) return;
      t.is(stdout, '', label);
      t.regex(stderr, /^[^\n]+\n$/, label);
    });
  });
}

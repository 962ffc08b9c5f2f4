import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { ConditionMonitor } from '../../../src/common/conditions/monitor.ts';
import type { EventLog } from '../../../src/logging/event-log.ts';
import type { ServerOptions } from '../../../src/server/core/server-options.ts';
import { ServerSecurity } from '../../../src/server/security/server-security.ts';

test('a server with security disabled logs a warning only if it listens on a non-loopback address', t => {
  const dataRoot = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(dataRoot, { recursive: true }));
  const options = { dataRoot, nodeId: 'n0', configuration: {} } as ServerOptions;
  const readLog = (host: string): string => {
    const lines: string[] = [];
    const log: EventLog['log'] = (level, text) => lines.push(`${level} ${text}`);
    const security = new ServerSecurity(options, { host, port: 17_051 }, { log } as EventLog);
    security.start({ conditions: new ConditionMonitor('n0') } as never, () => []);
    security.close();
    return lines.join('\n');
  };
  for (const host of ['localhost', '127.0.0.1', '::1']) t.is(readLog(host), '');
  for (const host of ['0.0.0.0', '::', 'n0.example'])
    t.regex(readLog(host), /^warn .*full control/);
});

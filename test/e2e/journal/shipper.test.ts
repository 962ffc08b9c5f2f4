import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { missingProgram, testUnless } from '../../fixtures/prerequisites.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

testUnless(missingProgram('syslog-ng'))(
  "syslog-ng ships a file with the guide's destination",
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const path = (name: string) => join(cluster.folder, name);
    const lines = Array.from({ length: 1200 }, (_, index) => `line ${index}: "größe" \\ ✓`);
    writeFileSync(path('app.log'), `${lines.join('\n')}\n`);
    const [destination = ''] =
      /^destination .*?^};/ms.exec(readFileSync('docs/guides/journal.md', 'utf8')) ?? [];
    writeFileSync(
      path('syslog-ng.conf'),
      `@version: current
    ${destination.replace('http://127.0.0.1:8000', cluster.url)}
    log { source { file("${path('app.log')}" flags(no-parse)); }; destination(journal); };`,
    );
    const files = [
      '-f',
      path('syslog-ng.conf'),
      '-R',
      path('state'),
      '-p',
      path('pid'),
      '-c',
      path('control'),
    ];
    const shipper = spawn('syslog-ng', ['--foreground', '--no-caps', ...files], {
      stdio: 'inherit',
    });
    t.teardown(() => void shipper.kill('SIGKILL'));
    await until('all lines', async () => (await cluster.entries()).length >= lines.length);
    t.like(
      await cluster.entries(),
      lines.map(message => ({ stream: 'logs/web', data: { message } })),
    );
  },
);

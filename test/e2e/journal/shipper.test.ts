import { spawn } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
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
      /^destination .*?^};/ms.exec(readFileSync('docs/guides/log-shippers.md', 'utf8')) ?? [];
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

const rsyslogBin = process.env['RSYSLOG_BIN'] ?? '';

testUnless(rsyslogBin === '' ? 'RSYSLOG_BIN is not set' : undefined)(
  "rsyslog ships invalid UTF-8 through an outage with the guide's configuration",
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const path = (name: string) => join(cluster.folder, name);
    const lines = Array.from({ length: 1000 }, (_, index) => `line ${index}: "größe" \\ ✓`);
    const text = Buffer.from(`${lines.join('\n')}\n`);
    writeFileSync(path('app.log'), Buffer.concat([Buffer.from('café au lait\n', 'latin1'), text]));
    const [actions = ''] =
      /^module\(.*?^\)/ms.exec(readFileSync('docs/guides/log-shippers.md', 'utf8')) ?? [];
    writeFileSync(
      path('rsyslog.conf'),
      `global(workDirectory="${cluster.folder}")
      module(load="imfile")
      input(type="imfile" file="${path('app.log')}" tag="app")
      if $syslogtag != "app" then { action(type="omfile" file="${path('own.log')}") stop }
      ${actions.replace('8000', String(cluster.gatewayPort))}`,
    );
    writeFileSync(path('own.log'), '');
    const loader = readdirSync(rsyslogBin).find(name => name.startsWith('ld-linux')) ?? '';
    const flags = ['-n', '-iNONE', '-M', rsyslogBin, '-f', path('rsyslog.conf')];
    const shipper = spawn(
      join(rsyslogBin, loader),
      ['--library-path', rsyslogBin, join(rsyslogBin, 'rsyslogd'), ...flags],
      { stdio: 'inherit', env: { RSYSLOG_DFLT_LOG_INTERNAL: '1' } },
    );
    t.teardown(() => void shipper.kill('SIGKILL'));
    const receive = async (messages: readonly string[]) => {
      await until('all lines', async () => (await cluster.entries()).length >= messages.length);
      t.like(
        await cluster.entries(),
        messages.map(message => ({ stream: 'logs/web', data: { message } })),
      );
    };
    await receive(['caf? au lait', ...lines]);
    await cluster.kill('client');
    writeFileSync(path('app.log'), text, { flag: 'a' });
    await until('a failed request', () => /suspend/.test(readFileSync(path('own.log'), 'utf8')));
    cluster.startGateway();
    await cluster.leader();
    await receive(['caf? au lait', ...lines, ...lines]);
  },
);

import { readFileSync } from 'node:fs';
import test from 'ava';
import { problemTypes } from '../../../src/api/core/problem.ts';
import { conditionRegistry } from '../../../src/common/conditions/registry.ts';

/** Limits that no condition reports, by the reason why none is needed. */
const exemptLimits: Readonly<Record<string, readonly string[]>> = {
  'bounds one request or definition, which fails alone with an error that names the limit': [
    'limits.bodyMaxBytes',
    'limits.transactionMaxCost',
    'tooLarge',
    'tooMuch',
    'headersTooLarge',
    'rangeTooLarge',
    'Key',
    'HTTP body',
    'SDK transaction, read response, one watched revision',
    'Comparisons and operations per transaction',
    'Values returned by a transaction or `prev`',
    'Keys sorted, or compared and deleted in one transaction',
    'Lock name, content type',
    'Lock holder',
    'Journal object nesting',
    'Stream name',
    'Jobs per batch',
    'Job payload, result or progress',
    'Job error',
    'Steps and unread messages of a job',
    'Stack and causes of a job error',
    'Trace context',
    'Queue name, job type',
    'Job ID',
    'Queue `keep`',
    'Machines per server',
    'Versions in one definition',
    'Name of a machine, command or query',
    'Input or query result',
    'Command result',
    'Changes',
    'User or role name',
    'Token label',
    'Grant prefix',
    'Specification with its files',
    'Volumes and bind mounts per service',
    'Response of an etcd call',
  ],
  'tunes performance or logging, and rejects nothing': [
    'limits.tailMaxBytes',
    'limits.pageCacheMaxBytes',
    'limits.pullDepthMax',
    'limits.snapshotIntervalBytes',
    'limits.checkBytesPerSecond',
    'limits.slowRequestMs',
  ],
  'only postpones a check, which still reports its own error': [
    '`workloads.allow` as JSON, for the check at deploy time',
  ],
  'is reached only by operators, who get an error that names the limit': [
    '`service exec` sessions per server',
    'Retention rules',
  ],
  'moves a client to another member, and applies only while a link is down': [
    'Connections that one server relays for clients',
  ],
  'drops the oldest data by design, so being at the limit is the normal state': [
    'limits.historyMaxRevisions',
    'limits.historyMaxBytes',
    'limits.historyMaxHours',
    'retention.entriesMaxBytes',
    'retention.entriesMaxHours',
    'Retained job events',
    'Audit records',
  ],
  'is counted inside one client or connection, which gets the error': [
    'Watches per SDK client',
    'Watches with a stream of their own',
    'Watches that replay the history at once on one shared stream',
  ],
  'only makes the other streams of one client wait': [
    'Streams that one SDK client starts or resumes at once',
  ],
  'slows or drains one connection, and fails no call': ['Short calls', 'Cancelled calls'],
  'makes the command wait; refused requests are reported as `overloaded`': [
    'Backup downloads per gateway',
  ],
  'is reached only by an admin, whose membership change is refused': ['Members'],
  'is reached only by an admin, whose declaration is refused': [
    'Ranges that are [declared lost](../operations/troubleshooting.md#journal-entries-are-missing)',
  ],
  'refuses only a new name, with an error that names the limit': ['Consumers'],
  'takes years to reach at ten million entries a second': ['Sequence number'],
  'gives the answer that any held lock can give': ['Waiters per lock'],
};

/** Returns the first cell of each table row. Another test keeps the settings equal to the schema. */
function listRows(page: string): string[] {
  const rows = readFileSync(`docs/reference/${page}.md`, 'utf8').matchAll(
    /^\| (.+?) \|.*\n(?!\|-)/gm,
  );
  return Array.from(rows, ([, cell = '']) => cell);
}

const settings = listRows('configuration')
  .map(cell => cell.replaceAll('`', ''))
  .filter(key => /^(limits|retention)\./.test(key));
const errorCodes = Object.entries(problemTypes)
  .filter(
    ([code, { status }]) =>
      [413, 429, 431, 507].includes(status) ||
      /full|limit|quota|exceeded|exhausted|too(Many|Much|Large)/i.test(code),
  )
  .map(([code]) => code);
const limits = [...settings, ...errorCodes, ...listRows('limits')];
const reported = Object.values(conditionRegistry).flatMap(({ limits = [] }) => limits);
const exempt = Object.values(exemptLimits).flat();

test('every setting, documented limit and exhaustion error has a condition or a reason for none', t => {
  t.deepEqual(
    limits.filter(limit => !reported.includes(limit) && !exempt.includes(limit)),
    [],
    'name the limit in the `limits` of a condition, or classify it in this file',
  );
});

test('conditions and exemptions name only limits that exist, and no limit has both', t => {
  t.deepEqual(
    [...reported, ...exempt].filter(limit => !limits.includes(limit)),
    [],
  );
  t.deepEqual(
    exempt.filter(limit => reported.includes(limit)),
    [],
  );
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { percentile, type TrialResult } from './trial-result.ts';

const formatNumber = (value: number, digits = 0): string =>
  value.toLocaleString('en', { maximumFractionDigits: digits });

const formatLatencies = (sortedLatencies: readonly number[]): string =>
  [50, 95, 99, 100]
    .map(percent => formatNumber(percentile(sortedLatencies, percent), 1))
    .join(' / ');

type ReportRow = readonly [label: string, format: (result: TrialResult) => string];
const reportRows: readonly ReportRow[] = [
  [
    'messages',
    ({ load }) => `${formatNumber(load.messages)} of ${formatNumber(load.payloadBytes)} B`,
  ],
  [
    'sent',
    ({ load }) =>
      load.rate === undefined
        ? `by ${load.clients} closed-loop clients`
        : `${formatNumber(load.rate)} per second`,
  ],
  ['workers', ({ load }) => formatNumber(load.workers)],
  ['acknowledged', ({ acknowledged }) => formatNumber(acknowledged)],
  ['refused', ({ refused }) => formatNumber(refused)],
  ['outcome unknown', ({ open }) => formatNumber(open)],
  ['**lost** (acknowledged but not stored)', ({ lost }) => `**${formatNumber(lost)}**`],
  ['acknowledged but unfinished', ({ waiting }) => formatNumber(waiting)],
  ['**phantoms** (refused but stored)', ({ phantoms }) => `**${formatNumber(phantoms)}**`],
  ['**results accepted twice**', ({ doubled }) => `**${formatNumber(doubled)}**`],
  ['repeated executions', ({ repeated }) => formatNumber(repeated)],
  ['submit to commit, ms: median / p95 / p99 / max', ({ toCommit }) => formatLatencies(toCommit)],
  ['submit to done, ms: median / p95 / p99 / max', ({ toDone }) => formatLatencies(toDone)],
  [
    'messages completed per second',
    ({ toDone, tookMs }) => formatNumber((1000 * toDone.length) / Math.max(1, tookMs)),
  ],
  [
    'payload per second',
    ({ load, toDone, tookMs }) =>
      `${formatNumber((1000 * load.payloadBytes * toDone.length) / Math.max(1, tookMs) / 1024, 1)} KiB`,
  ],
  ['load generator limit, messages per second', ({ ceiling }) => formatNumber(ceiling)],
];

/**
 * Counters of the messages that fault injection dropped or delayed. Each such message is also
 * counted under its message type.
 */
const faultCounters: ReadonlySet<string> = new Set(['dropped', 'delayed']);

function buildMessageRows(results: readonly TrialResult[]): readonly ReportRow[] {
  const messageKinds = new Set(results.flatMap(({ sentByKind }) => [...sentByKind.keys()]));
  return [...messageKinds].map(kind => [
    faultCounters.has(kind)
      ? `${kind} by fault injection`
      : `\`${kind}\` messages between servers, per acknowledged job`,
    ({ sentByKind, acknowledged }) => {
      const count = sentByKind.get(kind) ?? 0;
      return faultCounters.has(kind)
        ? formatNumber(count)
        : formatNumber(count / Math.max(1, acknowledged), 2);
    },
  ]);
}

/** Writes `summary.md`, with one column per trial, and one CSV file per trial. */
export function writeReport(
  folder: string,
  { title, command }: { readonly title: string; readonly command: string },
  results: readonly TrialResult[],
): void {
  const lines = [
    `# ${title}`,
    '',
    `\`${command}\`, Node.js ${process.version}, ${new Date().toISOString().slice(0, 10)}`,
    '',
    `| | ${results.map(({ name }) => name).join(' | ')} |`,
    `|---|${results.map(() => '---|').join('')}`,
    ...[...reportRows, ...buildMessageRows(results)].map(
      ([label, format]) => `| ${label} | ${results.map(format).join(' | ')} |`,
    ),
    '',
    '![Latencies](latencies.svg)',
    '',
    '![Messages between servers](messages.svg)',
    '',
  ];
  writeFileSync(join(folder, 'summary.md'), lines.join('\n'));
  for (const result of results) {
    writeFileSync(join(folder, `${toFileName(result.name)}.csv`), toCsv(result));
  }
}

export const toFileName = (name: string): string => name.replaceAll(/[^a-z0-9]+/gi, '-');

const toCsv = ({ records }: TrialResult): string =>
  [
    'id,planned_ms,committed_ms,done_ms,outcome,executions,accepted',
    ...records.map(({ id, plannedMs, committedMs, doneMs, outcome, executions, accepted }) =>
      [
        id,
        ...[plannedMs, committedMs, doneMs].map(ms => ms?.toFixed(2) ?? ''),
        ...[outcome, executions, accepted],
      ].join(),
    ),
    '',
  ].join('\n');

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { percentile, type Verdict } from './verdict.ts';

const round = (value: number, digits = 0): string =>
  value.toLocaleString('en', { maximumFractionDigits: digits });

const latencyText = (sorted: readonly number[]): string =>
  [50, 95, 99, 100].map(percent => round(percentile(sorted, percent), 1)).join(' / ');

type Row = readonly [what: string, told: (verdict: Verdict) => string];
const rows: readonly Row[] = [
  ['messages', ({ load }) => `${round(load.messages)} of ${round(load.payloadBytes)} B`],
  [
    'sent',
    ({ load }) =>
      load.rate === undefined
        ? `by ${load.clients} clients in turn`
        : `${round(load.rate)} a second`,
  ],
  ['workers', ({ load }) => round(load.workers)],
  ['acknowledged', ({ acknowledged }) => round(acknowledged)],
  ['refused', ({ refused }) => round(refused)],
  ['outcome not known', ({ open }) => round(open)],
  ['**lost** (acknowledged, and not there in the end)', ({ lost }) => `**${round(lost)}**`],
  ['acknowledged, and not done in the end', ({ waiting }) => round(waiting)],
  ['**phantoms** (refused, and there)', ({ phantoms }) => `**${round(phantoms)}**`],
  ['**results accepted twice**', ({ doubled }) => `**${round(doubled)}**`],
  ['executions beyond the first', ({ repeated }) => round(repeated)],
  ['submit to commit, ms: median / 95 % / 99 % / max', ({ toCommit }) => latencyText(toCommit)],
  ['submit to done, ms: median / 95 % / 99 % / max', ({ toDone }) => latencyText(toDone)],
  [
    'messages done a second',
    ({ toDone, tookMs }) => round((1000 * toDone.length) / Math.max(1, tookMs)),
  ],
  [
    'payload a second',
    ({ load, toDone, tookMs }) =>
      `${round((1000 * load.payloadBytes * toDone.length) / Math.max(1, tookMs) / 1024, 1)} KiB`,
  ],
  ['the generator alone could send, a second', ({ ceiling }) => round(ceiling)],
];

/** Counted beside the kinds: these were sent, too. */
const troubles: ReadonlySet<string> = new Set(['dropped', 'delayed']);

function sentRows(verdicts: readonly Verdict[]): readonly Row[] {
  const kinds = new Set(verdicts.flatMap(({ sentByKind }) => [...sentByKind.keys()]));
  return [...kinds].map(kind => [
    troubles.has(kind) ? `${kind} on purpose` : `\`${kind}\` between servers, per message`,
    ({ sentByKind, acknowledged }) => {
      const count = sentByKind.get(kind) ?? 0;
      return troubles.has(kind) ? round(count) : round(count / Math.max(1, acknowledged), 2);
    },
  ]);
}

/** `summary.md`, with the trials side by side, and a CSV file for each. */
export function writeReport(
  folder: string,
  { title, command }: { readonly title: string; readonly command: string },
  verdicts: readonly Verdict[],
): void {
  const lines = [
    `# ${title}`,
    '',
    `\`${command}\`, Node.js ${process.version}, ${new Date().toISOString().slice(0, 10)}`,
    '',
    `| | ${verdicts.map(({ name }) => name).join(' | ')} |`,
    `|---|${verdicts.map(() => '---|').join('')}`,
    ...[...rows, ...sentRows(verdicts)].map(
      ([what, told]) => `| ${what} | ${verdicts.map(told).join(' | ')} |`,
    ),
    '',
    '![Latencies](latencies.svg)',
    '',
    '![Messages between servers](messages.svg)',
    '',
  ];
  writeFileSync(join(folder, 'summary.md'), lines.join('\n'));
  for (const verdict of verdicts) {
    writeFileSync(join(folder, `${fileNameOf(verdict.name)}.csv`), csvOf(verdict));
  }
}

export const fileNameOf = (name: string): string => name.replaceAll(/[^a-z0-9]+/gi, '-');

const csvOf = ({ fates }: Verdict): string =>
  [
    'id,planned_ms,committed_ms,done_ms,outcome,executions,accepted',
    ...fates.map(({ id, plannedMs, committedMs, doneMs, outcome, executions, accepted }) =>
      [
        id,
        ...[plannedMs, committedMs, doneMs].map(ms => ms?.toFixed(2) ?? ''),
        ...[outcome, executions, accepted],
      ].join(),
    ),
    '',
  ].join('\n');

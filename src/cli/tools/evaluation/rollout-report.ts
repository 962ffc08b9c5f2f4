import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { quoteForShell } from '../../../common/shell-quote.ts';
import { chartLayout, drawCharts } from './plots.ts';
import { percentile } from './trial-result.ts';

export type PhaseRow = {
  readonly server: string;
  readonly request: string;
  readonly phase: string;
  readonly microseconds: number;
};
export type ResourceRow = {
  readonly server: string;
  readonly at: string;
  /** CPU usage of the entire machine, in percent. */
  readonly cpu: number;
  readonly memory: number;
};

/** Results of one deployment trial at a given request rate and gateway count. */
export type DeploymentTrial = {
  readonly rate: number;
  readonly gatewayCount: number;
  readonly requests: number;
  readonly accepted: number;
  /** Number of accepted services that were running at the end. */
  readonly placed: number;
  readonly lost: number;
  /** Number of surplus processes. Each service should have exactly one. */
  readonly doubled: number;
  /** Response times, measured from the scheduled send time, in ascending order. */
  readonly latenciesMs: readonly number[];
  readonly phases: readonly PhaseRow[];
  readonly resources: readonly ResourceRow[];
};

/** The phases of a deployment request, in order. */
const phaseNames = [
  'RequestElab',
  'ElectionNetworkMean',
  'VoteElectionMean',
  'VoteConsNetMean',
  'VoteConsElabMean',
  'ChoosingPhase',
  'WriteLog',
  'TransfertReq',
] as const;

const formatNumber = (value: number): string =>
  value.toLocaleString('en', { maximumFractionDigits: 1 });
const sortAscending = (values: readonly number[]): number[] => values.toSorted((a, b) => a - b);

const medianDuration = ({ phases }: DeploymentTrial, name: string): number =>
  percentile(
    sortAscending(
      phases.filter(({ phase }) => phase === name).map(({ microseconds }) => microseconds),
    ),
    50,
  );

const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);

type ReportColumn = readonly [label: string, format: (rollout: DeploymentTrial) => string];
const summaryColumns: readonly ReportColumn[] = [
  ['gateways', ({ gatewayCount }) => formatNumber(gatewayCount)],
  ['requests per second', ({ rate }) => formatNumber(rate)],
  [
    'accepted',
    ({ accepted, requests }) => `${formatNumber(accepted)} of ${formatNumber(requests)}`,
  ],
  ['placed', ({ placed }) => formatNumber(placed)],
  ['**lost**', ({ lost }) => `**${formatNumber(lost)}**`],
  ['**duplicated**', ({ doubled }) => `**${formatNumber(doubled)}**`],
  [
    'response time, ms: median / p95 / max',
    ({ latenciesMs }) =>
      [50, 95, 100].map(percent => formatNumber(percentile(latenciesMs, percent))).join(' / '),
  ],
  ['CPU, %', ({ resources }) => formatNumber(mean(resources.map(({ cpu }) => cpu)))],
  ['memory, %', ({ resources }) => formatNumber(mean(resources.map(({ memory }) => memory)))],
];
const phaseColumns: readonly ReportColumn[] = [
  ...summaryColumns.slice(0, 2),
  ...phaseNames.map(
    (name): ReportColumn => [name, rollout => formatNumber(medianDuration(rollout, name))],
  ),
];

const formatTable = (
  table: readonly ReportColumn[],
  rollouts: readonly DeploymentTrial[],
): readonly string[] => [
  `| ${table.map(([label]) => label).join(' | ')} |`,
  `|${'---|'.repeat(table.length)}`,
  ...rollouts.map(rollout => `| ${table.map(([, format]) => format(rollout)).join(' | ')} |`),
];

/** Writes `summary.md`, the raw measurements as CSV, and the plots. */
export async function writeRollouts(
  folder: string,
  rollouts: readonly DeploymentTrial[],
): Promise<void> {
  const command = `gossip-raft ${process.argv.slice(2).map(quoteForShell).join(' ')}`;
  const lines = [
    '# Service deployments by request rate and gateway count',
    '',
    `\`${command}\`, Node.js ${process.version}, ${new Date().toISOString().slice(0, 10)}`,
    '',
    ...formatTable(summaryColumns, rollouts),
    '',
    'Median duration of each phase in microseconds, over all requests and servers:',
    '',
    ...formatTable(phaseColumns, rollouts),
    '',
    '![Phases](phases.svg)',
    '',
    '![CPU and memory](resources.svg)',
    '',
  ];
  writeFileSync(join(folder, 'summary.md'), lines.join('\n'));
  writeRows(join(folder, 'phases.csv'), 'server,request,phase,microseconds', rollouts, rollout =>
    rollout.phases.map(row => [row.server, row.request, row.phase, row.microseconds]),
  );
  writeRows(join(folder, 'resources.csv'), 'server,at,cpu,memory', rollouts, rollout =>
    rollout.resources.map(row => [row.server, row.at, row.cpu, row.memory]),
  );
  await drawCharts(folder, {
    'phases.svg': buildPhaseChart(rollouts),
    'resources.svg': buildResourceChart(rollouts),
  });
}

function writeRows(
  path: string,
  header: string,
  rollouts: readonly DeploymentTrial[],
  getRows: (rollout: DeploymentTrial) => readonly (readonly (string | number)[])[],
): void {
  const rows = rollouts.flatMap(rollout =>
    getRows(rollout).map(row => [rollout.gatewayCount, rollout.rate, ...row].join()),
  );
  writeFileSync(path, `${[`gateways,rate,${header}`, ...rows].join('\n')}\n`);
}

const formatLabel = ({ rate, gatewayCount }: DeploymentTrial): string =>
  `${rate}/s\n${gatewayCount} gateway${gatewayCount === 1 ? '' : 's'}`;

const buildPhaseChart = (rollouts: readonly DeploymentTrial[]): object => ({
  ...chartLayout,
  title: { text: 'Median phase duration in microseconds', left: 'center' },
  xAxis: { type: 'category', data: rollouts.map(formatLabel) },
  yAxis: { type: 'log', min: 1 },
  series: phaseNames.map(name => ({
    name,
    type: 'bar',
    data: rollouts.map(rollout => Math.max(1, medianDuration(rollout, name))),
  })),
});

const buildResourceChart = (rollouts: readonly DeploymentTrial[]): object => ({
  ...chartLayout,
  title: { text: 'CPU and memory of the machine', left: 'center' },
  xAxis: { type: 'category', data: rollouts.map(formatLabel) },
  yAxis: { type: 'value', name: '%', max: 100 },
  series: (['cpu', 'memory'] as const).map(kind => ({
    name: kind,
    type: 'bar',
    barMaxWidth: 60,
    data: rollouts.map(({ resources }) => Math.round(mean(resources.map(row => row[kind])))),
  })),
});

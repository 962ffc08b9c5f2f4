import { clientCpuLabel } from './bullmq-rows.ts';
import type { RowResult, renderReport } from './comparison/report.ts';
import type { Sample } from './comparison/row.ts';
import { describeMachine } from './machine.ts';
import { formatMedian, median } from './measure.ts';
import type { Block } from './render.ts';

type PeerReport = {
  readonly title: string;
  readonly baselines: readonly string[];
  /** Describes the baselines' servers. */
  readonly setup: string;
  /** The unit of work by which CPU time is divided. */
  readonly cpuUnit: string;
};

const ours = ['HTTP', 'gRPC'];

/** Returns one figure per run: the mean of the system's turns. */
function listRuns(
  { sides }: RowResult,
  system: string,
  read = ({ value }: Sample): number | undefined => value,
): readonly number[] {
  const { runs = [] } = sides.find(({ name }) => name === system) ?? {};
  return runs.map(
    turns => turns.reduce((sum, turn) => sum + (read(turn) ?? Number.NaN), 0) / turns.length,
  );
}

function formatValue(result: RowResult, system: string): string {
  const values = listRuns(result, system);
  return formatMedian(values, result.unit === 'ms' ? 2 : 0);
}

function formatRatio(result: RowResult, column: string): string {
  const [system = '', baseline = ''] = column.split(' / ');
  const divisors = listRuns(result, baseline);
  return formatMedian(
    listRuns(result, system).map((value, run) => value / (divisors[run] ?? Number.NaN)),
  );
}

function formatCpu(result: RowResult, system: string): string {
  const totalUs = median(listRuns(result, system, ({ cpuUs }) => cpuUs));
  const clientUs = median(listRuns(result, system, ({ details }) => details?.[clientCpuLabel]));
  return `${totalUs.toFixed(0)} (${clientUs.toFixed(0)})`;
}

/** Returns the renderer of a report that compares our HTTP and gRPC clients with other systems. */
export const createPeerReport =
  ({ title, baselines, setup, cpuUnit }: PeerReport): typeof renderReport =>
  ({ command, runs, delays, results }) => {
    const systems = [...ours, ...baselines];
    const tabulate = (heading: string, columns: string[], format: typeof formatValue): Block[] => {
      const rows = results.map(result => [
        `${result.name}, ${result.unit}`,
        ...columns.map(column => result.problem ?? format(result, column)),
      ]);
      return [
        { type: 'heading', level: 2, text: heading },
        { type: 'table', names: 1, rows: [['Work', ...columns], ...rows] },
      ];
    };
    const setting = [
      ...describeMachine().filter(([what]) => what !== 'Disk' && what !== 'Beside it'),
      ...delays.map(([what, timesMs]) => [what, `${formatMedian(timesMs)} ms`]),
    ];
    const ratios = baselines.flatMap(baseline => ours.map(system => `${system} / ${baseline}`));
    return [
      { type: 'heading', level: 1, text: `Benchmark: ${title}` },
      {
        type: 'text',
        text: `\`${command}\`. Each cell has the median and range of ${runs} runs. HTTP and gRPC are the two clients of three Gossip-Raft servers; HTTP uses the gateway in the leader's process. ${setup}`,
      },
      { type: 'table', names: 2, rows: [['Setting', 'Value'], ...setting] },
      ...tabulate('Results', systems, formatValue),
      ...tabulate('Ratios: better above 1 for rates, below 1 for times', ratios, formatRatio),
      ...tabulate(
        `CPU per ${cpuUnit} in µs: all processes (the client's share)`,
        systems,
        formatCpu,
      ),
    ];
  };

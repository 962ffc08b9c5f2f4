import { randomBytes, randomUUID } from 'node:crypto';
import { measure } from '../bullmq-rows.ts';
import { type Group, type Row, repeat, type Schedule } from '../comparison/row.ts';
import { parseArguments, readBefore, runGroups, selectRows } from '../comparison/run-groups.ts';
import { createEvent } from '../events-systems.ts';
import { type Build, prefix, startBuild } from './build.ts';
import {
  cliWork,
  defaultCallers,
  etcdWork,
  httpWork,
  type Input,
  listSdkWork,
  type Work,
} from './calls.ts';

/**
 * `npm run bench -- wide [--before FOLDER] [--runs N] [--rows TEXT]`: briefly times every feature
 * through every interface, to find the rows that deserve a closer look.
 */
export async function benchWide(...args: string[]): Promise<void> {
  const { values } = parseArguments(args, { before: 'string' });
  const before = readBefore(values);
  const groups = [false, true].map(
    (isSecured): Group<Build> => ({
      start: async scope => [
        await startBuild(scope, 'Gossip-Raft', '.', isSecured),
        ...(before === undefined ? [] : [await startBuild(scope, 'before', before, isSecured)]),
      ],
      rows: listRows(isSecured),
    }),
  );
  await runGroups('wide', selectRows(values, groups));
}

const createInput = (valueBytes: number, eventCount: number): Input => ({
  value: randomBytes(valueBytes / 2).toString('hex'),
  events: Array.from({ length: eventCount }, createEvent),
});
const inputs = { small: createInput(300, 3), large: createInput(70_000, 400) };

type Interface = {
  readonly name: string;
  readonly works: readonly Work[];
  readonly callers?: number;
  readonly schedule?: Schedule;
  /** Whether the large input also runs on the secured cluster. */
  readonly hasLargeSecured?: boolean;
};

const defaultSchedule: Schedule = { warmUpMs: 350, turnsPerRun: 3, turnMs: 180 };

const interfaces: readonly Interface[] = [
  { name: 'SDK over HTTP', works: listSdkWork('HTTP'), hasLargeSecured: true },
  { name: 'SDK over gRPC', works: listSdkWork('gRPC') },
  { name: 'Plain HTTP', works: httpWork },
  { name: 'etcd API', works: etcdWork },
  // Each turn is one process.
  {
    name: 'CLI',
    works: cliWork,
    callers: 1,
    schedule: { warmUpMs: 0, turnsPerRun: 2, turnMs: 20 },
  },
];

/** The large inputs come last, because they cause snapshots. */
const listRows = (isSecured: boolean): Row<Build>[] =>
  (['small', 'large'] as const).flatMap(size =>
    interfaces
      .filter(({ hasLargeSecured }) => size === 'small' || !isSecured || hasLargeSecured)
      .flatMap(via =>
        via.works
          .filter(({ hasOneSize }) => size === 'small' || !hasOneSize)
          .map(work =>
            createRow(via, work, inputs[size], `${size}, ${isSecured ? 'secured' : 'open'}`),
          ),
      ),
  );

const createRow = (via: Interface, work: Work, input: Input, variant: string): Row<Build> => ({
  name: `${via.name}: ${work.name}, ${variant}`,
  unit: 'per second',
  schedule: via.schedule ?? defaultSchedule,
  async prepare(build, scope) {
    const call = await work.open({ ...input, build, scope, name: prefix + randomUUID() });
    const callers = work.callers ?? via.callers ?? defaultCallers;
    return durationMs => measure(build, () => repeat(durationMs, callers, call));
  },
});

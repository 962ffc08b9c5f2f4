import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { LateRow } from './due-proposer.ts';

/** Half of the delay from which the policy `skip` drops a run. */
const reportedLateMs = 5000;

type Source = { listLateRows(): readonly LateRow[]; countUnknownRows(): number };
type Figure = { readonly machine: string; readonly name: string; readonly value: number };

const findLongestMs = (rows: readonly LateRow[]): number =>
  rows.reduce((longestMs, { lateMs }) => Math.max(longestMs, lateMs), 0);

/** Reports how late the schedules and BullMQ's job schedulers are. Only the leader knows. */
export class ScheduleLateness {
  readonly #sourcesByMachine: Readonly<Record<string, Source>>;

  constructor(sourcesByMachine: Readonly<Record<string, Source>>) {
    this.#sourcesByMachine = sourcesByMachine;
  }

  get figures(): Figure[] {
    return Object.entries(this.#sourcesByMachine).map(([machine, source]) => ({
      machine,
      name: 'late_ms',
      value: Math.floor(findLongestMs(source.listLateRows())),
    }));
  }

  /** Names no schedule, because callers that may not read queues see conditions too. */
  listConditions(): ConditionReport[] {
    return [...this.#reportUnknownRows(), ...this.#reportLateRows()];
  }

  #reportUnknownRows(): ConditionReport[] {
    const sources = Object.values(this.#sourcesByMachine);
    const count = sources.reduce((sum, source) => sum + source.countUnknownRows(), 0);
    if (count === 0) return [];
    const subject = count === 1 ? '1 schedule' : `${count} schedules`;
    const cause = `the leader cannot evaluate the time zone or the pattern of ${subject}`;
    const remedy = 'Run the same version of Node.js on all servers, or change the time zone.';
    return [{ code: 'schedulesLate', cause, remedy, servers: [] }];
  }

  #reportLateRows(): ConditionReport[] {
    const lateRows = Object.values(this.#sourcesByMachine)
      .flatMap(source => source.listLateRows())
      .filter(({ lateMs }) => lateMs >= reportedLateMs);
    return [true, false].flatMap((isRefused): ConditionReport[] => {
      const rows = lateRows.filter(row => row.isRefused === isRefused);
      if (rows.length === 0) return [];
      const subject = rows.length === 1 ? '1 schedule is' : `${rows.length} schedules are`;
      const delay = `${subject} up to ${Math.floor(findLongestMs(rows) / 1000)} s late`;
      const cause = isRefused ? `${delay}, because there is no room for new jobs` : delay;
      return [{ code: 'schedulesLate', cause, servers: [] }];
    });
  }
}

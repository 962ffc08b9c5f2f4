import { rootBranch } from '../../machines/etcd/steps.ts';
import { firstUserKey } from '../../machines/kv/reserved.ts';
import type { EtcdMember } from '../core/member.ts';
import { etcdError, toEtcdError } from '../wire/errors.ts';

/** Throws if the check fails. */
type Check = (member: EtcdMember) => void | Promise<void>;

export type ProbeResponse = { readonly isHealthy: boolean; readonly text: string };
export type Health = { readonly health: 'true' | 'false'; readonly reason: string };
/** The results of one check since the server started. */
export type CheckResults = {
  readonly type: string;
  readonly name: string;
  success: number;
  error: number;
  isPassing: boolean;
};

const isDiverged = ({ context }: EtcdMember): boolean =>
  context.host.view().divergence !== undefined;

function readLocally(member: EtcdMember): void {
  const bounds = { start: firstUserKey, end: firstUserKey };
  member.read([{ kind: 'range', branch: rootBranch, ...bounds, revision: 0, isSorted: false }]);
}

/** Unlike `readLocally`, it fails while the port cannot serve calls yet. */
function readSerializably(member: EtcdMember): void {
  if (!member.isReady || member.context.host.view().isReplaying)
    throw new Error('this member has not replayed its log and published its etcd address yet');
  readLocally(member);
}

async function readLinearizably(member: EtcdMember): Promise<void> {
  if (!member.hasLeader) throw etcdError('noLeader');
  readSerializably(member);
  await member.linearize();
}

function checkIntegrity(member: EtcdMember): void {
  if (isDiverged(member)) throw new Error('alarm activated: CORRUPT');
}

/** A permanent non-voter passes, because it would otherwise never get traffic. */
function checkRole({ context: { host, nodeId } }: EtcdMember): void {
  const self = host.view().config?.members.find(({ id }) => id === nodeId);
  if (self?.isVoter === false && self.staysNonVoter !== true)
    throw new Error('not supported for learner');
}

/** The checks of each probe, with etcd's names. A restart cannot bring back a leader, so `livez` needs none. */
const checksByProbe: ReadonlyMap<string, Readonly<Record<string, Check>>> = new Map<
  string,
  Record<string, Check>
>([
  ['livez', { serializable_read: readLocally }],
  [
    'readyz',
    {
      data_corruption: checkIntegrity,
      serializable_read: readSerializably,
      linearizable_read: readLinearizably,
      non_learner: checkRole,
    },
  ],
]);

type Selection = { readonly type: string; readonly checks: readonly [string, Check][] };

/** Each probe has a path for all its checks, and a path for each. */
const selectionsByPath: ReadonlyMap<string, Selection> = new Map(
  [...checksByProbe].flatMap(([type, checks]): [string, Selection][] => [
    [`/${type}`, { type, checks: Object.entries(checks) }],
    ...Object.entries(checks).map((check): [string, Selection] => [
      `/${type}/${check[0]}`,
      { type, checks: [check] },
    ]),
  ]),
);

export const isProbePath = (path: string): boolean => selectionsByPath.has(path);

/** Answers `/health`, `/livez` and `/readyz` as etcd 3.5 does, and counts the results. */
export class Probes {
  readonly healthCounts = { true: 0, false: 0 };
  readonly checkResults = new Map<string, CheckResults>();
  readonly #member: EtcdMember;

  constructor(member: EtcdMember) {
    this.#member = member;
  }

  async checkHealth(query: URLSearchParams): Promise<Health> {
    const reason = await this.#findHealthProblem(query);
    const health = reason === undefined ? 'true' : 'false';
    this.healthCounts[health] += 1;
    return { health, reason: reason ?? '' };
  }

  /** Runs the checks of a path for which `isProbePath` holds. */
  async run(path: string, query: URLSearchParams): Promise<ProbeResponse> {
    const { type, checks } = selectionsByPath.get(path) as Selection;
    // As in etcd, an unknown name is no error, so that one probe suits several releases.
    const excludedNames = path === `/${type}` ? query.getAll('exclude') : [];
    let report = '';
    let isHealthy = true;
    for (const [name, check] of checks) {
      if (excludedNames.includes(name)) continue;
      const failure = await this.#findFailure(check);
      this.#record(type, name, failure === undefined);
      isHealthy &&= failure === undefined;
      report += failure === undefined ? `[+]${name} ok\n` : `[-]${name} failed: ${failure}\n`;
    }
    if (!isHealthy) return { isHealthy, text: `${report}\n` };
    return { isHealthy, text: `${query.has('verbose') ? report : ''}ok\n` };
  }

  async #findHealthProblem(query: URLSearchParams): Promise<string | undefined> {
    const member = this.#member;
    if (isDiverged(member) && !query.getAll('exclude').includes('CORRUPT')) return 'ALARM CORRUPT';
    const isSerializable = query.get('serializable') === 'true';
    if (!isSerializable && !member.hasLeader) return 'RAFT NO LEADER';
    const failure = await this.#findFailure(isSerializable ? readLocally : readLinearizably);
    return failure === undefined ? undefined : `RANGE ERROR:${failure}`;
  }

  async #findFailure(check: Check): Promise<string | undefined> {
    try {
      await check(this.#member);
      return undefined;
    } catch (error) {
      return (toEtcdError(error) ?? (error as Error)).message;
    }
  }

  #record(type: string, name: string, isPassing: boolean): void {
    const key = `${type}/${name}`;
    const results = this.checkResults.get(key) ?? { type, name, success: 0, error: 0, isPassing };
    results[isPassing ? 'success' : 'error'] += 1;
    results.isPassing = isPassing;
    this.checkResults.set(key, results);
  }
}

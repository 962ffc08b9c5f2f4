import { type ActiveCondition, toActiveCondition } from '../../common/conditions/condition.ts';
import type { ServerDescription } from '../connection/server-description.ts';
import { formatGroups, groupServers, listOutliers } from './server-groups.ts';

type Server = Pick<ServerDescription, 'server' | 'facts' | 'startedAtWallMs' | 'machineCode'>;

/**
 * Different code lowers health only this long after the last restart. A rolling restart waits for
 * GREEN between two servers, and would otherwise never continue.
 */
export const rolloutMaxMs = 10 * 60_000;

/** Sorts the labels of a server's machines, whose order follows its flags. */
export const sortLabels = (labels: string | undefined): string =>
  (labels ?? '')
    .split(' ')
    .sort((a, b) => (a < b ? -1 : 1))
    .join(' ');

/** Reports each machine whose code differs between servers that have loaded the same versions. */
export function compareMachineCode(servers: readonly Server[], nowMs: number): ActiveCondition[] {
  const lastStartMs = Math.max(...servers.map(({ startedAtWallMs }) => startedAtWallMs));
  const sameVersions = groupServers(
    servers.map(({ server, facts }) => [server, sortLabels(facts[0]?.fact.machines)]),
  );
  return [...sameVersions.values()].flatMap(ids => {
    const codes = servers
      .filter(({ server }) => ids.includes(server))
      .flatMap(({ server, machineCode = [] }) => machineCode.map(code => ({ server, ...code })));
    return [...new Set(codes.map(({ label }) => label))].flatMap(label => {
      // Embedded servers have no files, so the two hashes are compared separately.
      const groups = (['functionsDigest', 'filesDigest'] as const)
        .map(field =>
          groupServers(
            codes
              .filter(code => code.label === label)
              .map(code => [code.server, code[field].slice(0, 8) || undefined]),
          ),
        )
        .find(({ size }) => size > 1);
      if (groups === undefined) return [];
      return toActiveCondition({
        code: 'machineMismatch',
        servers: listOutliers(groups),
        cause: `the servers have different code for the state machine ${label}: ${formatGroups(groups)}`,
        isAdvisory: nowMs - lastStartMs < rolloutMaxMs,
      });
    });
  });
}

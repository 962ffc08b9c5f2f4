import { findFailingCase } from '../../fixtures/cases.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { accessControlCases } from '../../server/access/access-control-cases.ts';
import { backupGrantCases } from '../../server/access/backup-grant-cases.ts';
import type { ServerCase } from '../../server/access/secured-servers.ts';
import type { Checker } from '../checker.ts';

async function runOnServer(cases: readonly ServerCase[]): Promise<string | undefined> {
  const { SecuredServers } = await import('../../server/access/secured-servers.ts');
  const scope = new TeardownScope();
  try {
    // A TypeError is reported as a crash: a server that does not start has killed no mutant.
    const servers = await SecuredServers.start(scope).catch(cause => {
      throw new TypeError('the server did not start', { cause });
    });
    return await findFailingCase(
      cases.map(({ title, run }) => ({ title, run: () => run(servers) })),
    );
  } finally {
    await scope.end();
  }
}

/** Checkers for the access control of RPCs. */
export const checkers: readonly Checker[] = [
  { name: 'access control', focus: 'access', cases: () => accessControlCases },
  { name: 'backup grant', focus: 'access', cases: () => backupGrantCases },
  {
    name: 'RPC table',
    focus: 'access',
    run: async () =>
      runOnServer((await import('../../server/access/rpc-table-cases.ts')).rpcTableCases),
  },
  {
    name: 'former members',
    focus: 'access',
    run: async () =>
      runOnServer((await import('../../server/access/former-member-cases.ts')).formerMemberCases),
  },
  {
    name: 'forwarded callers',
    focus: 'access',
    run: async () => runOnServer((await import('../../server/access/caller-cases.ts')).callerCases),
  },
];

import type { NodeId } from '../../common/types.ts';
import type { CreatedHost } from '../../host/create-host.ts';
import { findLastCopies } from '../../host/journal/last-copies.ts';
import type { JournalArchive } from '../../storage/archive/journal-archive.ts';
import type { PeerSecurity } from '../../transport/peer/peer-identity.ts';
import type { Transport } from '../../transport/peer/transport.ts';
import { isReachable } from '../core/reachability.ts';
import type { ServerContext } from '../core/server-context.ts';
import { ArchiveChecker } from '../journal/archive-checker.ts';
import { createMemberArchives } from '../journal/member-archives.ts';
import { RemovalGuard } from '../journal/removal-guard.ts';
import { resolvePeerAddresses } from './peer-addresses.ts';

type Parts = {
  readonly archive: JournalArchive;
  readonly transport: Transport;
  readonly security: PeerSecurity;
};

/** Returns the parts of the server context that find out which members have a journal entry. */
export function createJournalChecks(
  created: CreatedHost,
  { archive, transport, security }: Parts,
): Pick<ServerContext, 'archiveChecker' | 'removalGuard'> {
  const { host, applyLoop } = created;
  const archiveChecker = new ArchiveChecker({ ...created, archive });
  const members = {
    nodeId: host.view().identity.id,
    checker: archiveChecker,
    security,
    cluster: () => host.view().cluster,
    listPeers: () => resolvePeerAddresses(host.view()),
    isReachable: (id: NodeId) => isReachable({ host, transport }, id),
  };
  const removalGuard = new RemovalGuard(created, (removal, signal) =>
    findLastCopies(
      { state: applyLoop.state, archive },
      createMemberArchives({ ...members, signal }),
      removal,
    ),
  );
  return { archiveChecker, removalGuard };
}

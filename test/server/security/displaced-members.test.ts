import test from 'ava';
import type { DirectoryId, MonotonicMs } from '../../../src/consensus/state/types.ts';
import { DisplacedMembers } from '../../../src/server/security/displaced-members.ts';
import { fact, makeGossipEntry, nodeId, threeServers, timings } from '../../consensus/fixtures.ts';

test('a second process with the name of a member is reported only once the member is silent', t => {
  const members = new DisplacedMembers();
  const sender = { from: nodeId('n1'), fromDirectoryId: 'empty' as DirectoryId };
  members.record({ config: threeServers, isKnown: () => false }, sender, 0);
  const list = (ageMs: number) => {
    const describe = () => ({ facts: [makeGossipEntry(fact('n1'), ageMs)] }) as never;
    return members.listConditions({ config: threeServers, timings, describe }, 0 as MonotonicMs);
  };
  t.deepEqual(list(0), []);
  t.like(list(timings.electionTimeoutMs + 1), [{ code: 'wrongDataDirectory', servers: ['n1'] }]);
});

import test from 'ava';
import { planAddition, planReplacement } from '../../src/client/write/change-members.ts';
import type { Config, Member } from '../../src/consensus/state/types.ts';
import { nodeId, threeServers } from '../consensus/fixtures.ts';

/** n0 votes; n1 and n2 do not. */
const config: Config = {
  ...threeServers,
  members: threeServers.members.map(member =>
    member.id === 'n0' ? member : { ...member, isVoter: false, staysNonVoter: true },
  ),
};
const [voter, nonVoter] = config.members as [Member, Member];
const put = (id: string) => ({ type: 'put', id: nodeId(id), address: `${id}:1` }) as const;
const setVoter = (id: string, isVoter: boolean) => ({ type: 'setVoter', id, isVoter });
const remove = (id: string) => ({ type: 'remove', id });

test('"voter": false in the file applies to a new server, and never demotes a member', async t => {
  const plan = (id: string, isVoter?: boolean) =>
    planAddition(put(id), isVoter, { voter: false }, () => Promise.resolve(config));
  t.deepEqual(await plan('n3'), [put('n3'), setVoter('n3', false)]);
  t.deepEqual(await plan('n3', true), [put('n3'), setVoter('n3', true)]);
  t.deepEqual(await plan('n0'), [put('n0')]);
});

test('a replacement server takes the role of the member that it replaces', t => {
  const plan = (member: Member, id: string) => planReplacement(config, member, put(id));
  t.deepEqual(plan(voter, 'n3'), [put('n3'), remove('n0')]);
  t.deepEqual(plan(voter, 'n2'), [put('n2'), setVoter('n2', true), remove('n0')]);
  t.deepEqual(plan(nonVoter, 'n3'), [put('n3'), setVoter('n3', false), remove('n1')]);
  t.is(plan(nonVoter, 'n2'), 'n2 is already a member and cannot replace n1');
});

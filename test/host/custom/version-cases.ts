import assert from 'node:assert/strict';
import type { MachineDefinition } from '../../../src/machines/contract/definition.ts';
import { customState } from '../../../src/machines/custom/state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { call, define } from '../../machines/custom/machine-log.ts';
import { type Account, add, start } from './account-machine.ts';
import type { Leader } from './leader-harness.ts';

const withMigration = (previous: MachineDefinition, migrate: (state: Account) => unknown) =>
  define({ ...previous, version: 2, previous, migrate });
const listOperations = (leader: Leader): string[] =>
  leader
    .listUncommitted()
    .flatMap(item => (item.type === 'tick' ? item.operations : []).map(({ op }) => op));
const countStaged = ({ log }: Leader): number => customState(log.state.states).staged.length;
const randomText = (): string => `${Math.random()}😀`.repeat(60_000);

export const versionCases: readonly Case[] = [
  {
    title: 'a snapshot keeps the stamp on which the next effect depends',
    run: () => {
      const { leader } = start();
      leader.send(add(1));
      leader.send(add(2));
      leader.commit(1);
      leader.follower.restart();
      leader.commit();
      assert.equal(leader.follower.json, '{"total":3}');
    },
  },
  {
    title: 'a large random migration is logged in parts, and parts from another run are replaced',
    run: () => {
      const { leader, definition } = start();
      const next = withMigration(definition, state => ({ ...state, text: randomText() }));
      leader.restart(next);
      while (countStaged(leader) < 2) leader.advance(1, 1);
      leader.follower.restart();
      const foreignPart = { op: 'custom.stage', position: 1, part: 'from another run' } as const;
      leader.append({ type: 'tick', idempotencyMaxBytes: undefined, operations: [foreignPart] });
      leader.commit();
      leader.advance(500);
      const { text } = JSON.parse(leader.follower.json ?? '');
      assert.ok(text === text.slice(0, text.indexOf('😀') + 2).repeat(60_000), 'mixed parts');
      assert.deepEqual([leader.follower.record?.version, countStaged(leader)], [2, 0]);
    },
  },
  {
    title: 'the parts of an abandoned migration are dropped',
    run: () => {
      const { leader, definition } = start();
      leader.restart(withMigration(definition, state => ({ ...state, text: randomText() })));
      while (countStaged(leader) < 1) leader.advance(1, 1);
      leader.restart(definition);
      leader.advance(200);
      assert.deepEqual([leader.log.record?.version, countStaged(leader)], [1, 0]);
    },
  },
  {
    title: 'a migration does not overwrite a command that precedes it in the log',
    run: () => {
      const { leader, definition } = start();
      leader.restart(withMigration(definition, ({ total }) => ({ total: total + 100 })));
      while (!listOperations(leader).includes('custom.install')) leader.advance(1, 0);
      const install = leader.uncommitted.pop() ?? assert.fail();
      leader.send(add(1));
      leader.uncommitted.push(install);
      leader.advance(500);
      assert.equal(leader.follower.json, '{"total":101}');
    },
  },
  {
    title: 'commands that follow a migration in the log run again on the new version',
    run: () => {
      const { leader, definition, getResults } = start();
      leader.restart(withMigration(definition, ({ total }) => ({ total: total + 100 })));
      while (!listOperations(leader).includes('custom.install')) leader.advance(1, 0);
      leader.send(add(1), add(2));
      leader.commit();
      assert.deepEqual(getResults(), ['101', '103']);
    },
  },
  {
    title: 'an endless migration is stopped once, and the old version keeps serving',
    run: () => {
      const { leader, definition, getResults } = start();
      let runs = 0;
      leader.limits.migrationMs = 100;
      leader.restart(
        withMigration(definition, () => {
          for (runs += 1; ;);
        }),
      );
      leader.advance(300);
      leader.send(add(1));
      leader.advance(30_000);
      assert.deepEqual([runs, leader.log.record?.version, getResults()], [1, 1, ['1']]);
      assert.match(leader.manager.listProblems().join(), /"test" to version 2 .* within 100 ms/);
    },
  },
  {
    title: 'a server without the code keeps running, reports it and refuses calls',
    run: () => {
      const { leader } = start();
      leader.restart(undefined);
      leader.advance(300);
      assert.match(leader.manager.listProblems().join(), /"test", which is not loaded here/);
      const refusal = leader.manager.checkCommand(call('add', 1) as never);
      assert.match(refusal?.detail ?? '', /pass it with --machine/);
      assert.equal(refusal?.isTransient, false);
    },
  },
];

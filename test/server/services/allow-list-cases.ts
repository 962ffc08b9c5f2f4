import assert from 'node:assert/strict';
import { decodeUtf8, encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { parseConfiguration } from '../../../src/config/cluster-configuration.ts';
import { listRestartSettings } from '../../../src/config/restart-settings.ts';
import { workloadsSchema } from '../../../src/config/workloads-settings.ts';
import type { TransactCommand } from '../../../src/machines/runtime/command.ts';
import { captureState } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { singleOperation } from '../../../src/machines/runtime/transaction.ts';
import { LiveAllowList } from '../../../src/orchestrator/daemon/live-allow-list.ts';
import { findDisallowed, refuseDisallowed } from '../../../src/server/rpc/services/allow-lists.ts';
import type { Case } from '../../fixtures/cases.ts';
import { defaultUnit, nodeStatus, ServicesHarness } from '../../fixtures/services-harness.ts';
import { until } from '../../fixtures/until.ts';

const createUnit = (image: string) => ({
  ...defaultUnit,
  driver: 'docker',
  content: encodeUtf8(JSON.stringify({ services: [{ name: 'web', image }] })),
});
const parseAllow = (allow: object) => workloadsSchema.parse({ allow }).allow;

/** Returns a log with the nodes n0 and n1, which have published these images in that order. */
function createLog(...images: readonly string[]): ServicesHarness {
  const log = new ServicesHarness();
  log.renewNodes(['n0', 'n1']);
  for (const [index, image] of images.entries()) {
    const allow = encodeUtf8(JSON.stringify({ images: [image] }));
    log.do({ op: 'services.publishAllowList', node: `n${index}`, allow });
  }
  return log;
}
const check = (log: ServicesHarness, image: string) =>
  findDisallowed(log.state.states, [createUnit(image)]);

export const allowListCases: readonly Case[] = [
  {
    title: 'a deployment is refused only if no server allows it, also after a restart',
    run: () => {
      const log = createLog('nginx', 'redis');
      log.restart();
      assert.deepEqual([check(log, 'nginx'), check(log, 'redis')], [undefined, undefined]);
      assert.match(check(log, 'mysql') ?? '', /add "mysql" to workloads.allow.images/);
    },
  },
  {
    title: "nothing is refused while a server's allow list is unknown",
    run: () => {
      assert.equal(check(createLog('nginx'), 'mysql'), undefined);
      // An older member could not read the section.
      assert.ok(!Buffer.concat([...captureState(createLog().state)]).includes('allowLists'));
    },
  },
  {
    title: 'the refusal of a batch names only the transactions that are not allowed',
    run: () => {
      const items = ['nginx', 'mysql'].map((image, sequence) => {
        const spec = { name: image, source: encodeUtf8(''), by: 'me', units: [createUnit(image)] };
        const transaction = singleOperation({ op: 'services.deploy', ...spec });
        return { sequence, idempotency: undefined, transaction };
      });
      const command: TransactCommand = { type: 'transact', session: 1, ackedBelow: 0, items };
      const refusal = refuseDisallowed(createLog('nginx', 'nginx').state.states, [
        command,
        command,
      ]);
      assert.deepEqual(refusal?.transactions, [1, 3]);
    },
  },
  {
    title: 'a command that would restart a service that is no longer allowed is refused',
    run: () => {
      const log = createLog('nginx', 'nginx');
      const standing = { ...nodeStatus, drivers: ['docker'] };
      const nodes = ['n0', 'n1'].map(name => ({ name, incarnation: 2, sequence: 1, standing }));
      log.tick([{ op: 'services.renew', nodes, leader: 'n0', isFirst: false }]);
      const target = { name: 'shop', by: 'me' };
      for (const image of ['mysql', 'redis']) {
        const units = [createUnit(image)];
        log.do({ op: 'services.deploy', ...target, source: encodeUtf8(''), units });
      }
      const isRefused = (operation: Operation): boolean => {
        const item = {
          sequence: 1,
          idempotency: undefined,
          transaction: singleOperation(operation),
        };
        const command = { type: 'transact', session: 1, ackedBelow: 0, items: [item] } as const;
        return refuseDisallowed(log.state.states, [command]) !== undefined;
      };
      const move = { deployment: 'shop', instance: log.instances[0]?.id ?? '', to: 'n1', by: 'me' };
      const refused: readonly Operation[] = [
        { op: 'services.restart', ...target, service: undefined },
        { op: 'services.rollBack', ...target },
        { op: 'services.scale', ...target, service: 'web', replicas: 2 },
        { op: 'services.move', ...move },
        { op: 'services.moveEmpty', ...move },
      ];
      assert.deepEqual(refused.filter(isRefused), refused);
      assert.ok(!isRefused({ op: 'services.scale', ...target, service: 'web', replicas: 0 }));
      assert.ok(!isRefused({ op: 'services.remove', ...target }));
    },
  },
  {
    title: 'an edited allow list withdraws deleted settings, and is published after a failure',
    run: async () => {
      const allow = parseAllow({ images: ['nginx'], privileged: true });
      const submitted: Operation[] = [];
      const list = new LiveAllowList(allow, 'n0', async operation => {
        if (submitted.push(operation) === 1) throw new Error('no leader');
      });
      const edited = parseAllow({ images: ['redis'] });
      list.replace(edited);
      assert.deepEqual(allow, edited);
      const retry = await until('a retry', () => submitted[1]);
      assert(retry.op === 'services.publishAllowList' && retry.allow !== undefined);
      assert.deepEqual(JSON.parse(decodeUtf8(retry.allow)), edited);
    },
  },
  {
    title: 'of the workloads section, only the allow list changes without a restart',
    run: () => {
      const parse = (workloads?: object) => {
        const result = parseConfiguration({ nodes: { n0: 'localhost:7051' }, workloads });
        return result.type === 'valid' ? result.configuration : assert.fail(result.problem);
      };
      assert.deepEqual(listRestartSettings(parse({}), parse({ allow: { pull: true } })), []);
      for (const [before, after] of [[{}, { agentPort: 7052 }], [{}], [undefined, {}]])
        assert.deepEqual(listRestartSettings(parse(before), parse(after)), ['workloads']);
    },
  },
];

import assert from 'node:assert/strict';
import { executeQuery } from '../../../src/machines/runtime/query.ts';
import type { Case } from '../../fixtures/cases.ts';
import { release, UpdateHarness } from './update-harness.ts';

const context = { nowMs: 0, wallMs: 0, leaseRemainingMs: () => undefined };
const services = [{ name: 'web', image: 'app:live' }];
const file = (label: string, spec: object = {}) => release(label, { services, ...spec });
const imageUpdate = {
  op: 'services.updateImages',
  name: 'shop',
  service: undefined,
  by: 'me',
} as const;

const getVersion = (log: UpdateHarness): number =>
  log.services.deployments.get('shop')?.plan.units[0]?.version ?? 0;

function pin(log: UpdateHarness, id: string, isAlternative = false): void {
  const images = [{ service: 'web', id, digest: undefined, isAlternative }];
  log.do({ op: 'services.pinImages', deployment: 'shop', version: getVersion(log), images });
}

/** Returns the image IDs of the current version, after a restore from a snapshot. */
function getIds(log: UpdateHarness): readonly string[] | undefined {
  log.restart();
  const { images } = executeQuery(
    log.state.states,
    'services.images',
    { deployment: 'shop' },
    context,
  );
  return images.find(({ version }) => version === getVersion(log))?.ids;
}

function runPinned(spec: object = {}): UpdateHarness {
  const log = UpdateHarness.running(file('a', spec));
  pin(log, 'good');
  return log;
}

export const imageCases: readonly Case[] = [
  {
    title: 'the first agent pins the image, and another can only add its own ID for the same one',
    run: () => {
      const log = runPinned();
      pin(log, 'moved');
      pin(log, 'arm', true);
      assert.deepEqual(getIds(log), ['good', 'arm']);
    },
  },
  {
    title: 'a restart, an unchanged deploy and a rollback keep the pinned image',
    run: () => {
      const log = runPinned();
      log.restartDeployment();
      log.finish();
      log.deployUnits(file('a'));
      assert.deepEqual(getIds(log), ['good']);
      log.deployUnits(file('b'));
      assert.deepEqual(getIds(log), []);
      pin(log, 'moved');
      log.finish();
      log.rollBack();
      assert.deepEqual(getIds(log), ['good']);
    },
  },
  {
    title: 'a second deploy of a failed release uses the current image of its tag',
    run: () => {
      const log = runPinned();
      log.deployUnits(file('b'));
      pin(log, 'broken');
      log.crash('b', 'starting');
      log.finish();
      log.deployUnits(file('b'));
      assert.deepEqual(getIds(log), []);
    },
  },
  {
    title:
      'an update of the images is a release that an unchanged deploy keeps and a rollback undoes',
    run: () => {
      const log = runPinned({ updateConfig: { parallelism: 0 } });
      log.do(imageUpdate);
      assert.deepEqual(getIds(log), []);
      pin(log, 'newer');
      log.finish();
      log.deployUnits(file('a', { updateConfig: { parallelism: 2 } }));
      assert.deepEqual(getIds(log), ['newer']);
      log.rollBack();
      assert.deepEqual(getIds(log), ['good']);
    },
  },
  {
    title:
      'only the pins of the plan and the rollback target are kept, and none of a removed deployment',
    run: () => {
      const log = runPinned();
      for (const label of ['b', 'c', 'd']) {
        log.deployUnits(file(label));
        pin(log, label);
        log.finish();
      }
      assert.deepEqual(
        log.services.images.get('shop')?.pins.map(({ ids }) => ids),
        [['c'], ['d']],
      );
      log.remove();
      assert.equal(log.services.images.size, 0);
    },
  },
];

import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { Unit } from '../../../src/machines/services/unit.ts';
import type { Case } from '../../fixtures/cases.ts';
import { ServicesHarness } from '../../fixtures/services-harness.ts';

/** Deploys two replicas of which the first exits, and then deploys the same again. */
function redeploy(restart: Unit['restart'], level: number) {
  const log = new ServicesHarness(level);
  log.renewNodes(['n0', 'n1']);
  log.deploy(2, 'shop', { restart });
  log.report('healthy');
  log.report('ended', 'exit code 1', 'shop', log.instances[0]);
  const before = log.instances;
  log.deploy(2, 'shop', { restart });
  return { before, after: log.instances };
}

export const redeployCases: readonly Case[] = [
  {
    title: 'deploying the same file again restarts exited instances in place, and no others',
    run: () => {
      for (const restart of ['never', 'always'] as const) {
        const { before, after } = redeploy(restart, featureLevels.updatePolicies);
        assert.deepEqual([after[0]?.state, after[0]?.node], ['starting', before[0]?.node]);
        assert.deepEqual(after[1], before[1]);
      }
    },
  },
  {
    title: 'below feature level 11, deploying the same file again changes nothing',
    run: () => {
      const { before, after } = redeploy('never', featureLevels.updatePolicies - 1);
      assert.deepEqual(after, before);
    },
  },
];

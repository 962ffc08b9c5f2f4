import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { Case } from '../../fixtures/cases.ts';
import { nodeStatus } from '../../fixtures/services-harness.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

export const replacementCases: readonly Case[] = [
  {
    title: 'a deploy that replaces every service needs a confirmation, and its plan warns of that',
    async run() {
      const app = new InMemoryGateway();
      app.log.run({ type: 'raiseLevel', level: featureLevels.keptVolumes });
      const standing = { ...nodeStatus, drivers: ['docker'] };
      const nodes = [{ name: 'n0', incarnation: 1, sequence: 1, standing }];
      app.log.tick([{ op: 'services.renew', nodes, leader: 'n0', isFirst: false }]);
      const deploy = (service: string, query = '') =>
        app.post(`/v1/deployments${query}`, {
          name: 'shop',
          services: { [service]: { image: 'a' } },
        });
      assert.equal((await deploy('web')).status, 200);
      assert.equal((await deploy('wiki')).body['code'], 'unconfirmedLoss');
      assert.match(String((await deploy('wiki', '?plan=true')).body['warnings']), /all different/);
      assert.equal((await deploy('wiki', '?confirm=true')).status, 200);
    },
  },
];

import test from 'ava';
import { parseDeploymentRequest } from '../../../src/api/services/parse-deployment.ts';
import { parseDeploymentInTurn } from '../../../src/gateway/services/parse-in-turn.ts';

const context = { client: { servers: [] }, workloads: undefined, name: 'shop', by: 'me' };
const createLongDocument = (service: string): Buffer =>
  Buffer.from(`# ${'x'.repeat(10_000)}\nservices:\n  web: {${service}}\n`);

test('a long Compose file is read in a thread, with the same result or error', async t => {
  let threadCount = 0;
  let failureCount = 0;
  process.on('worker', thread => {
    threadCount += 1;
    thread.on('error', () => (failureCount += 1));
  });
  const document = createLongDocument('image: web, ports: ["80:80"]');
  t.deepEqual(
    await parseDeploymentInTurn(document, context, 60_000),
    parseDeploymentRequest(document, context),
  );
  const invalid = parseDeploymentInTurn(createLongDocument('imgae: web'), context, 60_000);
  const late = parseDeploymentInTurn(document, context, 1);
  await Promise.all([
    t.throwsAsync(invalid, { code: 'wrongShape', message: /line 3.*imgae/ }),
    t.throwsAsync(late, { code: 'overloaded' }),
  ]);
  t.deepEqual([threadCount, failureCount], [2, 0]);
});

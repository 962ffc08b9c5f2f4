import { createRequire } from 'node:module';
import { normalize, resolve } from 'node:path';
import test from 'ava';

const require = createRequire(resolve('package.json'));

test('only gossip-raft/bullmq loads the optional package bullmq', t => {
  const isLoaded = () =>
    Object.keys(require.cache).some(path => path.includes(normalize('/node_modules/bullmq/')));
  const entries = Object.values<{ require?: string }>(require('./package.json').exports);
  for (const { require: path } of entries) {
    if (path === undefined || path === './dist/bullmq.cjs') continue;
    require(path);
    t.false(isLoaded(), path);
  }
  require('./dist/bullmq.cjs');
  t.true(isLoaded());
});

test('optional peers allow any version, because npm enforces their ranges on every project', t => {
  const ranges = Object.values(require('./package.json').peerDependencies);
  t.deepEqual(new Set(ranges), new Set(['*']));
});

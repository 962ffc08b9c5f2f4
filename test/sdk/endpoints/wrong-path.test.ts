import test from 'ava';
import { createClient } from '../../../src/sdk/client.ts';
import { Queue } from '../../../src/sdk/jobs/index.ts';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';

const { getCluster } = sharedCluster(test);

for (const path of ['/ui', '/v1']) {
  test(`calls fail over from a gateway URL that ends in ${path}, or advise to remove it`, async t => {
    const { url } = getCluster();
    const connect = (...endpoints: string[]) => {
      const client = createClient({ endpoints });
      t.teardown(() => client.close());
      return client;
    };
    const { id } = await new Queue(connect(url + path, url), 'paths').add('a', 1);
    t.like(await new Queue(url, 'paths').get(id), { state: 'ready' });
    t.is(await connect(url + path, url).kv.get('absent'), undefined);

    const message = `the gateway has no API below ${url}${path}; remove the path and use ${url}, or make your proxy remove it`;
    await t.throwsAsync(connect(url + path).kv.put('key', 1), { code: 'notUnderstood', message });
    const { code, text } = await createCliRunner(getCluster).run('status', '--url', url + path);
    t.is(code, 1);
    t.true(text.includes(message), text);
  });
}

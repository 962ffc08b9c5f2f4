import test from 'ava';
import { toError } from '../../src/sdk/http/http-error.ts';
import { recordGateway } from '../../src/sdk/http/proxy-error.ts';
import { isTransient } from '../../src/sdk/session/retry.ts';

test("a proxy's refusal is an outage with any status, once a gateway has responded there", t => {
  const request = { url: 'http://outage.test', path: '/v1/txn', body: '{}' };
  t.like(toError(404, 'page', request), { code: 'notUnderstood' });
  recordGateway(request.url);
  for (let status = 300; status < 600; status += 1)
    t.true(isTransient(toError(status, 'page', request)), String(status));
  t.like(toError(404, '{"code":"jobNotFound"}', request), { code: 'jobNotFound' });
});

test('a gateway that keeps responding stays known, however many others are recorded', t => {
  const url = 'http://busy.test';
  const otherUrls = Array.from({ length: 3000 }, (_, index) => `http://gateway-${index}.test`);
  const forgottenAfter = otherUrls.filter(otherUrl => {
    recordGateway(url);
    recordGateway(otherUrl);
    return !isTransient(toError(404, 'page', { url }));
  });
  t.deepEqual(forgottenAfter, []);
  t.like(toError(404, 'page', { url: 'http://gateway-0.test' }), { code: 'notUnderstood' });
});

test("a proxy's size limit is tooLarge, and names the proxy", t => {
  const [url, large] = ['http://limit.test', 'x'.repeat(2000)];
  recordGateway(url);
  for (const error of [
    toError(413, '', { url, body: large }),
    toError(414, '', { url, path: large }),
  ]) {
    t.like(error, { code: 'tooLarge' });
    t.true(error.message.includes(`proxy at ${url}`));
  }
});

import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { getPortsLevel } from '../../../src/machines/services/published-ports.ts';
import type { PublishedPort, Unit } from '../../../src/machines/services/unit.ts';
import { createProcessUnit } from '../../fixtures/service-cluster.ts';
import { LogHarness } from '../runtime/log-harness.ts';

const tcp = (port: number): PublishedPort => ({
  host: '127.0.0.1',
  port,
  service: 'web',
  target: 80,
});
const udp = (port: number): PublishedPort => ({ ...tcp(port), protocol: 'udp' });
const createUnits = (...publishes: readonly PublishedPort[]): Unit[] => [
  createProcessUnit('web', { publishes }),
];

function openLog(level: number) {
  const log = new LogHarness();
  log.open();
  log.run({ type: 'raiseLevel', level });
  return (name: string, ...ports: readonly PublishedPort[]) => {
    const spec = { name, source: encodeUtf8(''), by: 'me', units: createUnits(...ports) };
    return log.transact({ success: [{ op: 'services.deploy', ...spec }] });
  };
}

test('a port below 1024 is refused before feature level 7', t => {
  t.like(openLog(6)('shop', tcp(80)), { type: 'aborted', reason: 'lowPort 80' });
  t.like(openLog(7)('shop', tcp(80)), { type: 'done' });
});

test('a UDP port needs feature level 7, and conflicts only with the same UDP port', t => {
  t.is(getPortsLevel(createUnits(tcp(8053))), 0);
  t.is(getPortsLevel(createUnits(udp(8053))), 7);
  const deploy = openLog(7);
  t.like(deploy('shop', tcp(8053), udp(8053)), { type: 'done' });
  t.like(deploy('blog', udp(8053)), { type: 'aborted', reason: 'doublePort 8053/udp' });
});

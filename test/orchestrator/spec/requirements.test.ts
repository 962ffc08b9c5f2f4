import test from 'ava';
import { workloadsSchema } from '../../../src/config/workloads-settings.ts';
import {
  assertAllowed,
  listRefusals,
  listRequirements,
  toAllowList,
} from '../../../src/orchestrator/spec/requirements.ts';
import { unitSpecSchema } from '../../../src/orchestrator/spec/unit-spec.ts';

const toUnit = (fields: object, unit: object = {}) => ({
  driver: 'docker',
  spec: unitSpecSchema.parse({ services: [{ name: 'web', image: 'app', ...fields }], ...unit }),
});
const mount = (kind: string, source: string, fields: object = {}) => ({
  mounts: [{ kind, source, target: '/x', isReadOnly: false, ...fields }],
});
const publish = (host: string, port: number) => ({
  ...toUnit({}),
  publishes: [{ service: 'web', host, port }],
});
const { allow: defaults } = workloadsSchema.parse({ allow: { images: ['app'] } });

const unitsBySetting = [
  ['capabilities', toUnit({ capabilities: { add: ['cap_net_admin'] } })],
  ['privileged', toUnit({ isPrivileged: true })],
  ['privileged', toUnit(mount('folder', '/srv', { propagation: 'rshared' }))],
  ['hostNetwork', toUnit({ namespaces: { network: 'host' } })],
  ...['pid', 'ipc', 'uts', 'user', 'cgroup'].map(
    name => ['hostNamespaces', toUnit({ namespaces: { [name]: 'host' } })] as const,
  ),
  ['devices', toUnit({ devices: [{ source: '/dev/dri', target: '/dev/dri', permissions: 'r' }] })],
  ['devices', toUnit({ deviceCgroupRules: ['c 1:3 r'] })],
  ['devices', toUnit({ deviceRequests: [{ capabilities: ['gpu'] }] })],
  ['externalNetworks', toUnit({ networks: ['a'] }, { externalNetworks: { a: 'proxy' } })],
  ['externalVolumes', toUnit(mount('external', 'theirs'))],
  [
    'volumeDrivers',
    toUnit(mount('volume', 'a'), { volumeOptions: { a: { driver: 'local', options: {} } } }),
  ],
  ['mounts', toUnit(mount('folder', '/srv'))],
  ['readOnlyMounts', toUnit(mount('folder', '/srv', { isReadOnly: true }))],
  ['engineSocket', toUnit(mount('folder', '/var/run/docker.sock', { isReadOnly: true }))],
  ['securityOptions', toUnit({ securityOptions: ['seccomp:unconfined'] })],
  ['securityOptions', toUnit({ securityOptions: ['no-new-privileges:false'] })],
  ['sysctls', toUnit({ sysctls: { 'net.ipv4.ip_forward': '1' } })],
  ['ulimits', toUnit({ ulimits: { memlock: { soft: -1, hard: -1 } } })],
  ['ulimits', toUnit({ pidsMax: -1 })],
  ['runtimes', toUnit({ runtime: 'nvidia' })],
  ['pull', toUnit({ pullPolicy: 'always' })],
  ['lowPorts', publish('127.0.0.1', 80)],
  ['addresses', publish('0.0.0.0', 8080)],
] as const;

test('whatever weakens isolation is denied by default, and the listed entries allow it', t => {
  for (const [setting, unit] of unitsBySetting) {
    const message = new RegExp(`workloads\\.allow\\.${setting}\\b`);
    t.throws(() => assertAllowed(unit, defaults), { message }, setting);
    const { allow } = workloadsSchema.parse({ allow: toAllowList(listRequirements(unit)) });
    t.deepEqual(listRefusals(unit, allow), [], setting);
  }
});

test('settings that stay within the container need no opt-in', t => {
  const unit = toUnit({
    ...{ capabilities: { drop: ['ALL'] }, securityOptions: ['no-new-privileges:true'] },
    ...{ sysctls: { 'net.core.somaxconn': '9' }, ulimits: { nofile: { soft: 9, hard: 9 } } },
    ...{ namespaces: { network: 'none' }, pidsMax: 100, groups: ['44'], networks: ['constructor'] },
  });
  t.deepEqual(listRefusals(unit, defaults), []);
});

test('an opt-in allows no more than it says', t => {
  const allow = { ...defaults, defaultCapabilities: true, readOnlyMounts: ['/srv'] };
  const countRefusals = (fields: object) => listRefusals(toUnit(fields), allow).length;
  t.is(countRefusals({ capabilities: { add: ['CHOWN'] } }), 0);
  t.is(countRefusals({ capabilities: { add: ['SYS_ADMIN', 'ALL'] } }), 2);
  t.is(countRefusals(mount('folder', '/srv')), 1);
});

import { z } from 'zod';
import { absolutePathSchema } from '../../spec/field-rules.ts';
import { listOf, shortOrLongList, textListSchema, textMapSchema } from './collections.ts';
import {
  booleanSchema,
  bytesSchema,
  integerSchema,
  memorySchema,
  nonEmptyTextSchema,
  oneOf,
  optionalTextSchema,
  optionalValue,
  textSchema,
} from './scalars.ts';
import { composeObject, ignoredKey, isObject, optInKey, supportedKey } from './support.ts';

/* Service keys that configure the container itself: its privileges, namespaces and limits. */

/** A limit in which -1 means unlimited. */
export const limitSchema = integerSchema(-1);

const capabilitiesSchema = textListSchema.refine(names => names.every(name => /^\w+$/.test(name)), {
  error: 'expected capabilities such as NET_ADMIN',
});

/** Builds a schema for one of `modes`, or the namespace of another service. */
const namespaceSchema = (...modes: readonly string[]) =>
  optionalValue(
    textSchema.refine(mode => modes.includes(mode) || /^(?:service|container):./.test(mode), {
      error: `expected ${[...modes, 'service:NAME'].map(mode => `"${mode}"`).join(', ')}`,
    }),
  );

const devicesSchema = shortOrLongList(
  'expected a device such as "/dev/dri:/dev/dri"',
  text => {
    const [source, second, third] = text.split(':');
    const hasTarget = third !== undefined || second?.startsWith('/');
    return hasTarget
      ? { source, target: second, permissions: third }
      : { source, permissions: second };
  },
  composeObject({
    source: supportedKey(nonEmptyTextSchema),
    target: supportedKey(absolutePathSchema.optional()),
    permissions: supportedKey(
      textSchema
        .regex(/^[rwm]{1,3}$/, { error: 'expected permissions such as "rwm"' })
        .default('rwm'),
    ),
  }),
);

export const deviceRequestsSchema = z.preprocess(
  value => (value === 'all' ? [{}] : value),
  z.array(
    composeObject({
      driver: supportedKey(optionalTextSchema),
      count: supportedKey(
        z.preprocess(value => (value === 'all' ? -1 : value), limitSchema).optional(),
      ),
      device_ids: supportedKey(textListSchema.optional()),
      capabilities: supportedKey(textListSchema.optional()),
      options: ignoredKey('options of device drivers are not passed on'),
    }),
    { error: 'expected "all" or a list of devices' },
  ),
);

const ulimitsSchema = z.record(
  z.string().regex(/^[a-z]+$/),
  z.preprocess(
    value => (isObject(value) ? value : { soft: value, hard: value }),
    composeObject({ soft: supportedKey(limitSchema), hard: supportedKey(limitSchema) }),
  ),
  { error: 'expected limits such as {"nofile": 65536}' },
);

const hostError = 'expected an entry such as "name=10.0.0.1"';
const extraHostsSchema = z.preprocess(
  value =>
    isObject(value)
      ? Object.entries(value).flatMap(([host, addresses]) =>
          [addresses].flat().map(address => `${host}=${address ?? ''}`),
        )
      : value,
  listOf(
    textSchema.regex(/^[^\s=:]+[=:]\s?\S+$/, { error: hostError }).transform(text => {
      const [, host = '', address = ''] = /^([^=:]+).\s?\[?(.*?)\]?$/.exec(text) ?? [];
      return { host, address };
    }),
  ),
);

const pullPolicyError = 'expected "always", "missing" or "never"';
const pullPolicySchema = textSchema.regex(
  /^(?:always|never|missing|if_not_present|build|refresh|daily|weekly|every_\w+)$/,
  { error: pullPolicyError },
);

export const containerKeys = {
  pull_policy: supportedKey(
    optionalValue(pullPolicySchema),
    '`always`, `missing` or `never`; pulling needs `allow.pull`',
  ),
  platform: supportedKey(optionalTextSchema),
  hostname: supportedKey(optionalTextSchema, 'also a name by which other services find it'),
  domainname: supportedKey(optionalTextSchema),
  extra_hosts: supportedKey(extraHostsSchema.optional()),
  dns: supportedKey(textListSchema.optional()),
  dns_search: supportedKey(textListSchema.optional()),
  dns_opt: supportedKey(textListSchema.optional()),
  tty: supportedKey(booleanSchema.optional()),
  stdin_open: supportedKey(booleanSchema.optional()),
  group_add: supportedKey(textListSchema.optional()),
  shm_size: supportedKey(bytesSchema.optional()),
  cpu_shares: supportedKey(integerSchema(0).optional()),
  cpuset: supportedKey(optionalTextSchema),
  mem_reservation: supportedKey(memorySchema.optional()),
  pids_limit: supportedKey(limitSchema.optional(), 'above 4096, needs `allow.ulimits`'),
  ulimits: supportedKey(
    ulimitsSchema.optional(),
    '`memlock`, `nice` and `rtprio` need `allow.ulimits`',
  ),
  sysctls: supportedKey(textMapSchema.optional(), 'most need `allow.sysctls`'),
  cap_drop: supportedKey(capabilitiesSchema.optional()),
  cap_add: optInKey(capabilitiesSchema.optional(), 'capabilities'),
  privileged: optInKey(booleanSchema.optional(), 'privileged'),
  security_opt: supportedKey(
    textListSchema.optional(),
    'needs `allow.securityOptions`, except for `no-new-privileges`',
  ),
  runtime: optInKey(optionalTextSchema, 'runtimes'),
  devices: optInKey(devicesSchema.optional(), 'devices'),
  device_cgroup_rules: optInKey(textListSchema.optional(), 'devices'),
  gpus: optInKey(deviceRequestsSchema.optional(), 'devices'),
  network_mode: supportedKey(
    namespaceSchema('bridge', 'default', 'host', 'none'),
    '`host` needs `allow.hostNetwork`; `service:NAME` puts both services in one unit',
  ),
  pid: supportedKey(namespaceSchema('host'), '`host` needs `allow.hostNamespaces`'),
  ipc: supportedKey(
    namespaceSchema('host', 'none', 'private', 'shareable'),
    '`host` needs `allow.hostNamespaces`',
  ),
  uts: supportedKey(optionalValue(oneOf('host')), '`host` needs `allow.hostNamespaces`'),
  userns_mode: supportedKey(optionalValue(oneOf('host')), '`host` needs `allow.hostNamespaces`'),
  cgroup: supportedKey(
    optionalValue(oneOf('host', 'private')),
    '`host` needs `allow.hostNamespaces`',
  ),
};

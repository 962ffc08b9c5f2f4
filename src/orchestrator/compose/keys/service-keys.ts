import { z } from 'zod';
import { linuxSignals } from '../../../common/linux-signals.ts';
import {
  assignmentsSchema,
  namedMapOrList,
  pathListSchema,
  shortOrLongList,
  textListSchema,
  textMapSchema,
} from './collections.ts';
import { containerKeys } from './container-keys.ts';
import { deploySchema, replicasSchema } from './deploy-keys.ts';
import { healthcheckSchema } from './healthcheck-keys.ts';
import { fileReferencesSchema, mountsSchema, tmpfsSchema } from './mount-keys.ts';
import { exposedPortsSchema, publishedPortsSchema } from './port-keys.ts';
import {
  booleanSchema,
  cpusSchema,
  durationSchema,
  memorySchema,
  nonEmptyTextSchema,
  oneOf,
  optionalTextSchema,
  optionalValue,
  scalarTextSchema,
  textSchema,
} from './scalars.ts';
import {
  composeObject,
  guardedKey,
  ignoredKey,
  isObject,
  refusedKey,
  supportedKey,
} from './support.ts';

const signalError = 'expected a signal such as "SIGTERM"';
const signalSchema = scalarTextSchema
  .transform(text => {
    const numbered = Object.entries(linuxSignals).find(([, number]) => `${number}` === text);
    return numbered?.[0] ?? text.toUpperCase().replace(/^(?!SIG)/, 'SIG');
  })
  .refine(name => Object.hasOwn(linuxSignals, name), { error: signalError });

const commandSchema = z.union([textSchema, z.array(textSchema).max(10_000)], {
  error: 'expected the program and its arguments as strings, such as ["node", "server.js"]',
});

const restartSchema = z.preprocess(
  value => (value === false ? 'no' : value),
  textSchema.regex(/^(?:always|unless-stopped|on-failure(?::\d+)?|no|none)$/, {
    error: 'expected "always", "unless-stopped", "on-failure" or "no"',
  }),
);

const envFilesSchema = z.preprocess(
  value => (typeof value === 'string' ? [value] : value),
  shortOrLongList(
    'expected a path',
    path => ({ path }),
    composeObject({
      path: supportedKey(nonEmptyTextSchema),
      required: supportedKey(booleanSchema.default(true)),
      format: supportedKey(optionalValue(oneOf('raw'))),
    }),
  ),
);

const dependencySchema = composeObject({
  condition: supportedKey(
    oneOf('service_started', 'service_healthy', 'service_completed_successfully').default(
      'service_started',
    ),
  ),
  required: supportedKey(
    booleanSchema.default(true),
    'if false, the dependency may be left out by a profile',
  ),
  restart: ignoredKey('restarting a service restarts only its own unit', false),
});

const networksMax = 100;
const addressNote = 'addresses are assigned automatically; use the name of the service';
const engineDefaultsNote = "the container engine's defaults apply";

const networkAttachmentSchema = composeObject({
  aliases: supportedKey(textListSchema.default([])),
  ipv4_address: ignoredKey(addressNote),
  ipv6_address: ignoredKey(addressNote),
  link_local_ips: ignoredKey(addressNote),
  mac_address: ignoredKey(engineDefaultsNote),
  interface_name: ignoredKey(engineDefaultsNote),
  driver_opts: ignoredKey(engineDefaultsNote),
  gw_priority: ignoredKey(engineDefaultsNote),
  priority: ignoredKey(engineDefaultsNote),
});

/** Keys that define what a service runs and how. */
const runtimeKeys = {
  image: supportedKey(optionalTextSchema, 'needs `allow.images`'),
  build: supportedKey(z.unknown().optional(), 'nothing is built: `image` is required and is used'),
  extends: supportedKey(z.never().optional()),
  profiles: supportedKey(textListSchema.optional(), 'activate with `--profile`'),
  command: supportedKey(commandSchema.optional(), 'a string is split without a shell'),
  entrypoint: supportedKey(commandSchema.optional(), 'a string is split without a shell'),
  environment: supportedKey(assignmentsSchema.default({})),
  env_file: supportedKey(envFilesSchema.default([])),
  working_dir: supportedKey(optionalTextSchema, 'for a process, relative to its own directory'),
  user: supportedKey(optionalTextSchema),
  init: supportedKey(booleanSchema.default(false)),
  labels: supportedKey(textMapSchema.default({})),
  label_file: supportedKey(pathListSchema.default([])),
  healthcheck: supportedKey(healthcheckSchema.optional()),
  restart: supportedKey(optionalValue(restartSchema), 'the count in `on-failure:5` is ignored'),
  stop_grace_period: supportedKey(durationSchema.default(10_000)),
  stop_signal: supportedKey(optionalValue(signalSchema)),
  depends_on: supportedKey(namedMapOrList('services', dependencySchema).default({})),
  deploy: supportedKey(deploySchema.optional()),
  scale: supportedKey(replicasSchema.optional()),
  cpus: supportedKey(cpusSchema.optional()),
  mem_limit: supportedKey(memorySchema.optional()),
  'x-drain': supportedKey(
    durationSchema.optional(),
    'how long connections to a replaced instance may drain; defaults to 2 s',
  ),
  'x-fence': supportedKey(
    oneOf('keep').optional(),
    '`keep`: [keeps running](../guides/service-availability.md#outages) without a majority, at the risk of a duplicate',
  ),
};

/** Keys for a service's networking and storage. */
const networkAndStorageKeys = {
  ports: supportedKey(publishedPortsSchema.default([]), 'below 1024, needs `allow.lowPorts`'),
  expose: supportedKey(exposedPortsSchema.default([])),
  networks: supportedKey(
    namedMapOrList('networks', networkAttachmentSchema)
      .refine(networks => Object.keys(networks).length <= networksMax, {
        error: `expected at most ${networksMax} networks`,
      })
      .default({}),
  ),
  container_name: supportedKey(optionalTextSchema, 'only a name by which other services find it'),
  links: supportedKey(textListSchema.default([]), 'an alias is visible to all services'),
  volumes: supportedKey(mountsSchema.default([])),
  volumes_from: supportedKey(textListSchema.default([]), 'only mounts that the file declares'),
  tmpfs: supportedKey(tmpfsSchema.default([])),
  read_only: supportedKey(booleanSchema.default(false)),
  secrets: supportedKey(fileReferencesSchema.default([])),
  configs: supportedKey(fileReferencesSchema.default([])),
};

/** Builds the schemas of several keys that share one explanation. */
const keysWith = (createSchema: (note: string) => z.ZodType, note: string, ...names: string[]) =>
  Object.fromEntries(names.map(name => [name, createSchema(note)]));

const unsupportedKeys: object = {
  annotations: ignoredKey('use `labels`'),
  attach: ignoredKey('use `service logs` to see the output'),
  logging: guardedKey('the server stores the logs', {
    isHarmful: value => isObject(value) && value['driver'] === 'none',
    refusal: 'remove `driver: none`, and redirect any output that must not be stored',
  }),
  develop: ignoredKey('files are not watched'),
  pull_refresh_after: ignoredKey('images are not pulled periodically'),
  external_links: ignoredKey('join an external network to reach other containers'),
  ...keysWith(ignoredKey, engineDefaultsNote, 'isolation', 'storage_opt', 'mac_address'),
  ...keysWith(
    ignoredKey,
    'memory is limited only by `mem_limit`',
    ...['mem_swappiness', 'memswap_limit', 'oom_kill_disable', 'oom_score_adj'],
  ),
  ...keysWith(
    ignoredKey,
    'use `cpus`, `cpu_shares` or `cpuset`',
    ...['cpu_count', 'cpu_percent', 'cpu_period', 'cpu_quota', 'cpu_rt_period', 'cpu_rt_runtime'],
  ),
  blkio_config: ignoredKey('disk bandwidth is not limited'),
  ...keysWith(
    refusedKey,
    'use an entrypoint, or a service awaited with `service_completed_successfully`',
    ...['pre_start', 'post_start', 'pre_stop'],
  ),
  ...keysWith(refusedKey, 'it needs a Docker plugin', 'provider', 'models'),
  ...keysWith(refusedKey, 'it depends on the host', 'credential_spec', 'cgroup_parent'),
  use_api_socket: refusedKey("mount the engine's socket instead"),
};

export const serviceSchema = composeObject({
  ...runtimeKeys,
  ...networkAndStorageKeys,
  ...containerKeys,
  ...unsupportedKeys,
});
export type ComposeService = z.output<typeof serviceSchema>;

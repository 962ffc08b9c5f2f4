import { constants } from 'node:os';
import { z } from 'zod';
import { boundedInteger } from '../../common/errors/validation-message.ts';
import { absolutePathSchema } from '../spec/field-rules.ts';
import { commandSchema } from './command.ts';
import { deploySchema, replicasSchema } from './deploy-keys.ts';
import { healthcheckSchema } from './health.ts';
import { composeObject, ignoredKey, refusedKey, supportedKey } from './keys.ts';
import { stringOrList, variableMapSchema } from './lists.ts';
import { namedMapOrList } from './names.ts';
import { exposedPortsSchema, publishedPortsSchema } from './ports.ts';
import { cpusSchema, durationSchema, memorySchema } from './quantities.ts';
import { fileReferencesSchema, mountsSchema } from './volumes.ts';

const booleanSchema = z.boolean({ error: 'expected true or false' });
const nonEmptyString = z
  .string({ error: 'expected a string' })
  .min(1, { error: 'expected a non-empty string' });
const signalError = 'expected a signal such as "SIGTERM"';
const signalSchema = z
  .string({ error: signalError })
  .transform(name => (name.startsWith('SIG') ? name : `SIG${name}`))
  .refine(name => Object.hasOwn(constants.signals, name), { error: signalError });

/** Drops the count from `on-failure:5`, because restarts are unlimited. */
const stripRestartCount = (restart: unknown): unknown =>
  typeof restart === 'string' ? restart.replace(/^(on-failure):\d+$/, '$1') : restart;

const generatedNameNote = 'instance names are generated';
const networkDefaultsNote = "the container engine's network defaults apply";
const noTerminalNote = 'services have no terminal';
const engineDefaultsNote = "the container engine's defaults apply";
const memoryLimitNote = 'memory is limited only by `memory`';
const cpuLimitNote = 'only `cpus` and `memory` limits are supported';

const dependencyConditions = [
  'service_started',
  'service_healthy',
  'service_completed_successfully',
] as const;
const dependencySchema = composeObject({
  condition: supportedKey(
    z
      .enum(dependencyConditions, {
        error: `expected ${dependencyConditions.map(name => `"${name}"`).join(', ')}`,
      })
      .default('service_started'),
  ),
  required: ignoredKey('dependencies are always required'),
  restart: ignoredKey('dependent services always restart together'),
});

const networkAttachmentSchema = composeObject({
  aliases: ignoredKey('services find each other by their names'),
  ipv4_address: ignoredKey(networkDefaultsNote),
  ipv6_address: ignoredKey(networkDefaultsNote),
  link_local_ips: ignoredKey(networkDefaultsNote),
  mac_address: ignoredKey(networkDefaultsNote),
  interface_name: ignoredKey(networkDefaultsNote),
  driver_opts: refusedKey('host isolation'),
  gw_priority: ignoredKey(networkDefaultsNote),
  priority: ignoredKey(networkDefaultsNote),
});

/** Keys that define what a service runs and how. */
const runtimeKeys = {
  image: supportedKey(nonEmptyString.optional(), 'must be on the allow list'),
  command: supportedKey(
    commandSchema.optional(),
    'a list, or a string that is split without a shell',
  ),
  entrypoint: supportedKey(commandSchema.optional(), 'as `command`'),
  environment: supportedKey(
    variableMapSchema('expected {"NAME": "value"} or ["NAME=value"]').default({}),
    'a list or an object',
  ),
  working_dir: supportedKey(
    nonEmptyString.optional(),
    'for a process, relative to its own directory',
  ),
  user: supportedKey(
    z
      .union([nonEmptyString, boundedInteger('a user ID', 0, 2 ** 32 - 1)])
      .transform(String)
      .optional(),
  ),
  init: supportedKey(booleanSchema.default(false)),
  labels: supportedKey(
    variableMapSchema('expected {"name": "value"} or ["name=value"]').default({}),
    'a list or an object',
  ),
  healthcheck: supportedKey(healthcheckSchema.optional()),
  restart: supportedKey(
    z
      .preprocess(
        value => (value === false ? 'no' : stripRestartCount(value)),
        z.enum(['always', 'unless-stopped', 'on-failure', 'no'], {
          error: 'expected "always", "unless-stopped", "on-failure" or "no"',
        }),
      )
      .optional(),
    'defaults to `always`; the count in `on-failure:5` has no effect',
  ),
  stop_grace_period: supportedKey(durationSchema.default(10_000)),
  stop_signal: supportedKey(signalSchema.default('SIGTERM')),
  depends_on: supportedKey(
    namedMapOrList('services', dependencySchema).default({}),
    'a list or an object',
  ),
  deploy: supportedKey(deploySchema.optional()),
  scale: supportedKey(replicasSchema.optional(), 'as `deploy.replicas`'),
  cpus: supportedKey(cpusSchema.optional(), 'as `deploy.resources.limits.cpus`'),
  mem_limit: supportedKey(memorySchema.optional(), 'as `deploy.resources.limits.memory`'),
  'x-drain': supportedKey(
    durationSchema.optional(),
    'how long connections to a replaced instance may drain; defaults to 2 s',
  ),
  'x-fence': supportedKey(
    z.literal('keep', { error: 'expected "keep"' }).optional(),
    '`keep`: keeps running on a partitioned server, at the risk of a duplicate',
  ),
};

/** Keys for a service's networking and storage. */
const networkAndStorageKeys = {
  ports: supportedKey(
    publishedPortsSchema.default([]),
    'short and long form, ranges; 1024 or higher',
  ),
  expose: supportedKey(exposedPortsSchema.default([]), 'numbers and ranges'),
  networks: supportedKey(
    namedMapOrList('networks', networkAttachmentSchema).default({}),
    'a list or an object',
  ),
  volumes: supportedKey(
    mountsSchema.default([]),
    'short and long form: named volumes and allowed host paths',
  ),
  tmpfs: supportedKey(
    stringOrList('expected a path, or a list of paths')
      .pipe(
        z.array(
          z
            .string()
            .transform(text => text.split(':')[0])
            .pipe(absolutePathSchema),
        ),
      )
      .default([]),
    'mount options are ignored',
  ),
  read_only: supportedKey(booleanSchema.default(false)),
  secrets: supportedKey(fileReferencesSchema.default([]), 'short and long form'),
  configs: supportedKey(fileReferencesSchema.default([]), 'short and long form'),
};

const ignoredKeys = {
  ...{
    container_name: ignoredKey(generatedNameNote),
    hostname: ignoredKey(generatedNameNote),
    domainname: ignoredKey(generatedNameNote),
  },
  ...{
    annotations: ignoredKey('use `labels`'),
    attach: ignoredKey('use `service logs` to see the output'),
  },
  ...{
    logging: ignoredKey('the server stores the logs'),
    platform: ignoredKey(engineDefaultsNote),
  },
  ...{ pull_policy: ignoredKey(engineDefaultsNote), runtime: ignoredKey(engineDefaultsNote) },
  ...{ isolation: ignoredKey(engineDefaultsNote), storage_opt: ignoredKey(engineDefaultsNote) },
  ...{ stdin_open: ignoredKey(noTerminalNote), tty: ignoredKey(noTerminalNote) },
  ...{
    dns: ignoredKey(networkDefaultsNote),
    dns_opt: ignoredKey(networkDefaultsNote),
    dns_search: ignoredKey(networkDefaultsNote),
  },
  ...{ extra_hosts: ignoredKey(networkDefaultsNote), mac_address: ignoredKey(networkDefaultsNote) },
  links: ignoredKey('services on a network find each other by name'),
  cap_drop: ignoredKey('all capabilities are always dropped'),
  ...{ mem_reservation: ignoredKey(memoryLimitNote), mem_swappiness: ignoredKey(memoryLimitNote) },
  ...{ memswap_limit: ignoredKey(memoryLimitNote), shm_size: ignoredKey(memoryLimitNote) },
  ...{
    cpu_count: ignoredKey(cpuLimitNote),
    cpu_percent: ignoredKey(cpuLimitNote),
    cpu_shares: ignoredKey(cpuLimitNote),
  },
  ...{
    cpu_period: ignoredKey(cpuLimitNote),
    cpu_quota: ignoredKey(cpuLimitNote),
    cpuset: ignoredKey(cpuLimitNote),
  },
  ...{
    pids_limit: ignoredKey(cpuLimitNote),
    blkio_config: ignoredKey(cpuLimitNote),
    ulimits: ignoredKey(cpuLimitNote),
  },
};

/** Accepts only `no-new-privileges`, which is always set anyway. */
const isNoNewPrivileges = (value: unknown): boolean =>
  [value ?? []].flat().every(option => /^no-new-privileges(?::true)?$/.test(String(option)));

const refusedKeys = {
  ...{ privileged: refusedKey('no privileges'), cap_add: refusedKey('no privileges') },
  ...{ devices: refusedKey('no privileges'), device_cgroup_rules: refusedKey('no privileges') },
  ...{ gpus: refusedKey('no privileges'), group_add: refusedKey('no privileges') },
  ...{
    security_opt: refusedKey('no privileges', isNoNewPrivileges),
    sysctls: refusedKey('no privileges'),
  },
  ...{ oom_kill_disable: refusedKey('no privileges'), oom_score_adj: refusedKey('no privileges') },
  ...{ credential_spec: refusedKey('no privileges'), use_api_socket: refusedKey('no privileges') },
  ...{ network_mode: refusedKey('host isolation'), pid: refusedKey('host isolation') },
  ...{ ipc: refusedKey('host isolation'), uts: refusedKey('host isolation') },
  ...{ userns_mode: refusedKey('host isolation'), cgroup: refusedKey('host isolation') },
  ...{ cgroup_parent: refusedKey('host isolation'), volumes_from: refusedKey('host isolation') },
  ...{ external_links: refusedKey('host isolation') },
  ...{ build: refusedKey('self-contained'), develop: refusedKey('self-contained') },
  ...{ extends: refusedKey('self-contained'), env_file: refusedKey('self-contained') },
  ...{ label_file: refusedKey('self-contained'), profiles: refusedKey('self-contained') },
  ...{ provider: refusedKey('self-contained') },
  ...{ post_start: refusedKey('self-contained'), pre_stop: refusedKey('self-contained') },
};

export const serviceSchema = composeObject({
  ...runtimeKeys,
  ...networkAndStorageKeys,
  ...ignoredKeys,
  ...refusedKeys,
});
export type ComposeService = z.output<typeof serviceSchema>;

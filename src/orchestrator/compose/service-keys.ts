import { constants } from 'node:os';
import { z } from 'zod';
import { boundedInteger } from '../../common/errors/validation-message.ts';
import { absolutePath } from '../spec/field-rules.ts';
import { commandSchema } from './command.ts';
import { deployKeys, replicas } from './deploy-keys.ts';
import { healthcheck } from './health.ts';
import { ignored, keys, refused, supported } from './keys.ts';
import { stringOrList, variables } from './lists.ts';
import { namedMapOrList } from './names.ts';
import { exposedPorts, publishedPorts } from './ports.ts';
import { cpus, duration, memory } from './quantities.ts';
import { fileReferences, mounts } from './volumes.ts';

const flag = z.boolean({ error: 'expected true or false' });
const nonEmptyString = z
  .string({ error: 'expected a string' })
  .min(1, { error: 'expected a non-empty string' });
const signalError = 'expected a signal such as "SIGTERM"';
const signal = z
  .string({ error: signalError })
  .transform(name => (name.startsWith('SIG') ? name : `SIG${name}`))
  .refine(name => Object.hasOwn(constants.signals, name), { error: signalError });

/** Drops the count from `on-failure:5`, because restarts are unlimited. */
const withoutCount = (restart: unknown): unknown =>
  typeof restart === 'string' ? restart.replace(/^(on-failure):\d+$/, '$1') : restart;

const generatedName = 'instance names are generated';
const networkDefaults = "the container engine's network defaults apply";
const noTerminal = 'services have no terminal';
const engineDefaults = "the container engine's defaults apply";
const memoryLimit = 'memory is limited only by `memory`';
const cpuLimit = 'only `cpus` and `memory` limits are supported';

const conditions = [
  'service_started',
  'service_healthy',
  'service_completed_successfully',
] as const;
const dependency = keys({
  condition: supported(
    z
      .enum(conditions, { error: `expected ${conditions.map(name => `"${name}"`).join(', ')}` })
      .default('service_started'),
  ),
  required: ignored('dependencies are always required'),
  restart: ignored('dependent services always restart together'),
});

const networkAttachment = keys({
  aliases: ignored('services find each other by their names'),
  ipv4_address: ignored(networkDefaults),
  ipv6_address: ignored(networkDefaults),
  link_local_ips: ignored(networkDefaults),
  mac_address: ignored(networkDefaults),
  interface_name: ignored(networkDefaults),
  driver_opts: refused('host isolation'),
  gw_priority: ignored(networkDefaults),
  priority: ignored(networkDefaults),
});

/** Keys that define what a service runs and how. */
const runtimeKeys = {
  image: supported(nonEmptyString.optional(), 'must be on the allow list'),
  command: supported(commandSchema.optional(), 'a list, or a string that is split without a shell'),
  entrypoint: supported(commandSchema.optional(), 'as `command`'),
  environment: supported(
    variables('expected {"NAME": "value"} or ["NAME=value"]').default({}),
    'a list or an object',
  ),
  working_dir: supported(nonEmptyString.optional(), 'for a process, relative to its own directory'),
  user: supported(
    z
      .union([nonEmptyString, boundedInteger('a user ID', 0, 2 ** 32 - 1)])
      .transform(String)
      .optional(),
  ),
  init: supported(flag.default(false)),
  labels: supported(
    variables('expected {"name": "value"} or ["name=value"]').default({}),
    'a list or an object',
  ),
  healthcheck: supported(healthcheck.optional()),
  restart: supported(
    z
      .preprocess(
        value => (value === false ? 'no' : withoutCount(value)),
        z.enum(['always', 'unless-stopped', 'on-failure', 'no'], {
          error: 'expected "always", "unless-stopped", "on-failure" or "no"',
        }),
      )
      .optional(),
    'defaults to `always`; the count in `on-failure:5` has no effect',
  ),
  stop_grace_period: supported(duration.default(10_000)),
  stop_signal: supported(signal.default('SIGTERM')),
  depends_on: supported(namedMapOrList('services', dependency).default({}), 'a list or an object'),
  deploy: supported(deployKeys.optional()),
  scale: supported(replicas.optional(), 'as `deploy.replicas`'),
  cpus: supported(cpus.optional(), 'as `deploy.resources.limits.cpus`'),
  mem_limit: supported(memory.optional(), 'as `deploy.resources.limits.memory`'),
  'x-drain': supported(
    duration.optional(),
    'how long connections to a replaced instance may drain; defaults to 2 s',
  ),
  'x-fence': supported(
    z.literal('keep', { error: 'expected "keep"' }).optional(),
    '`keep`: keeps running on a partitioned server, at the risk of a duplicate',
  ),
};

/** Keys for a service's networking and storage. */
const networkAndStorageKeys = {
  ports: supported(publishedPorts.default([]), 'short and long form, ranges; 1024 or higher'),
  expose: supported(exposedPorts.default([]), 'numbers and ranges'),
  networks: supported(
    namedMapOrList('networks', networkAttachment).default({}),
    'a list or an object',
  ),
  volumes: supported(
    mounts.default([]),
    'short and long form: named volumes and allowed host paths',
  ),
  tmpfs: supported(
    stringOrList('expected a path, or a list of paths')
      .pipe(
        z.array(
          z
            .string()
            .transform(text => text.split(':')[0])
            .pipe(absolutePath),
        ),
      )
      .default([]),
    'mount options are ignored',
  ),
  read_only: supported(flag.default(false)),
  secrets: supported(fileReferences.default([]), 'short and long form'),
  configs: supported(fileReferences.default([]), 'short and long form'),
};

const ignoredKeys = {
  ...{
    container_name: ignored(generatedName),
    hostname: ignored(generatedName),
    domainname: ignored(generatedName),
  },
  ...{
    annotations: ignored('use `labels`'),
    attach: ignored('use `service logs` to see the output'),
  },
  ...{ logging: ignored('the server stores the logs'), platform: ignored(engineDefaults) },
  ...{ pull_policy: ignored(engineDefaults), runtime: ignored(engineDefaults) },
  ...{ isolation: ignored(engineDefaults), storage_opt: ignored(engineDefaults) },
  ...{ stdin_open: ignored(noTerminal), tty: ignored(noTerminal) },
  ...{
    dns: ignored(networkDefaults),
    dns_opt: ignored(networkDefaults),
    dns_search: ignored(networkDefaults),
  },
  ...{ extra_hosts: ignored(networkDefaults), mac_address: ignored(networkDefaults) },
  links: ignored('services on a network find each other by name'),
  cap_drop: ignored('all capabilities are always dropped'),
  ...{ mem_reservation: ignored(memoryLimit), mem_swappiness: ignored(memoryLimit) },
  ...{ memswap_limit: ignored(memoryLimit), shm_size: ignored(memoryLimit) },
  ...{
    cpu_count: ignored(cpuLimit),
    cpu_percent: ignored(cpuLimit),
    cpu_shares: ignored(cpuLimit),
  },
  ...{ cpu_period: ignored(cpuLimit), cpu_quota: ignored(cpuLimit), cpuset: ignored(cpuLimit) },
  ...{ pids_limit: ignored(cpuLimit), blkio_config: ignored(cpuLimit), ulimits: ignored(cpuLimit) },
};

/** Accepts only `no-new-privileges`, which is always set anyway. */
const isNoNewPrivileges = (value: unknown): boolean =>
  [value ?? []].flat().every(option => /^no-new-privileges(?::true)?$/.test(String(option)));

const refusedKeys = {
  ...{ privileged: refused('no privileges'), cap_add: refused('no privileges') },
  ...{ devices: refused('no privileges'), device_cgroup_rules: refused('no privileges') },
  ...{ gpus: refused('no privileges'), group_add: refused('no privileges') },
  ...{
    security_opt: refused('no privileges', isNoNewPrivileges),
    sysctls: refused('no privileges'),
  },
  ...{ oom_kill_disable: refused('no privileges'), oom_score_adj: refused('no privileges') },
  ...{ credential_spec: refused('no privileges'), use_api_socket: refused('no privileges') },
  ...{ network_mode: refused('host isolation'), pid: refused('host isolation') },
  ...{ ipc: refused('host isolation'), uts: refused('host isolation') },
  ...{ userns_mode: refused('host isolation'), cgroup: refused('host isolation') },
  ...{ cgroup_parent: refused('host isolation'), volumes_from: refused('host isolation') },
  ...{ external_links: refused('host isolation') },
  ...{ build: refused('self-contained'), develop: refused('self-contained') },
  ...{ extends: refused('self-contained'), env_file: refused('self-contained') },
  ...{ label_file: refused('self-contained'), profiles: refused('self-contained') },
  ...{ provider: refused('self-contained') },
  ...{ post_start: refused('self-contained'), pre_stop: refused('self-contained') },
};

export const serviceKeys = keys({
  ...runtimeKeys,
  ...networkAndStorageKeys,
  ...ignoredKeys,
  ...refusedKeys,
});
export type ComposeService = z.output<typeof serviceKeys>;

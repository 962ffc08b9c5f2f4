import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { z } from 'zod';
import {
  assertArgument,
  InvalidArgumentError,
  optionsSchema,
  stringSchema,
  timeoutSchema,
} from '../common/errors/arguments.ts';

/** Options of `startCluster`. */
export type TestClusterOptions = {
  /** The number of servers, from 1 to 9. Default: 3. */
  readonly servers?: number | undefined;
  /**
   * Modules whose default export is a state machine or an array of them, as paths or `file:` URLs.
   * Each server process imports them. Default: none.
   */
  readonly machines?: readonly (string | URL)[] | undefined;
  /** Fields of the configuration file other than `nodes`, such as `{ timing: 'fast' }`. */
  readonly configuration?: Readonly<Record<string, unknown>> | undefined;
  /** Node.js flags for the server processes, such as `['--import', 'tsx']`. Default: none. */
  readonly execArgv?: readonly string[] | undefined;
  /** The longest wait for a server to start or for a leader, in milliseconds. Default: 60,000. */
  readonly timeoutMs?: number | undefined;
};

const serversMax = 9;

const machineFileSchema = z.custom(
  file => typeof file === 'string' || (file instanceof URL && file.protocol === 'file:'),
  'expected the path or file: URL of a module that exports the machine, because each server is a ' +
    'separate process',
);

const clusterOptionsSchema = optionsSchema({
  servers: z.int().min(1).max(serversMax).optional(),
  machines: z.array(machineFileSchema).optional(),
  configuration: z
    .looseObject({
      nodes: z.never('the cluster chooses its own addresses; use the option "servers"').optional(),
      dataRoot: z.never('the cluster uses a temporary directory').optional(),
      security: z.never('a test cluster runs without TLS and tokens').optional(),
    })
    .optional(),
  execArgv: z.array(stringSchema).optional(),
  timeoutMs: timeoutSchema.optional(),
} satisfies Record<keyof TestClusterOptions, z.ZodType>);

/** Validates the options and fills in their defaults. */
export function resolveClusterOptions(options: TestClusterOptions) {
  assertArgument('startCluster', 'options', clusterOptionsSchema, options);
  const { servers = 3, machines = [], configuration = {}, execArgv = [] } = options;
  const { timeoutMs = 60_000 } = options;
  return { servers, machines: machines.map(resolveFile), configuration, execArgv, timeoutMs };
}

export type ResolvedClusterOptions = ReturnType<typeof resolveClusterOptions>;

function resolveFile(file: string | URL): string {
  const isUrl = file instanceof URL || file.startsWith('file:');
  const path = isUrl ? fileURLToPath(file) : resolve(file);
  if (existsSync(path)) return path;
  throw new InvalidArgumentError(`startCluster: options.machines: ${path} does not exist`);
}

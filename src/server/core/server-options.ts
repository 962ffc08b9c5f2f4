import { z } from 'zod';
import {
  assertArgument,
  functionSchema,
  optionsSchema,
  stringSchema,
} from '../../common/errors/arguments.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { loadedConfigurationSchema } from '../../config/configuration-argument.ts';
import type { ServerSettings } from '../../config/environment.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { LogFormat } from '../../logging/event-log.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import type { InjectedFaults } from '../../transport/peer/fault-injection.ts';

/** Options of `runServer`. */
export type ServerOptions = {
  /** ID of this server. It must be a key of `configuration.nodes`. */
  readonly nodeId: string;
  /** The cluster configuration, as returned by `loadConfiguration`. */
  readonly configuration: LoadedConfiguration;
  /** Parent of the data directory. The server stores its data in `<dataRoot>/<nodeId>`. */
  readonly dataRoot: string;
  /** Format of log lines: `text` (default) or `json`. */
  readonly logFormat?: LogFormat;
  /**
   * Per-process settings, such as debug logging, that are not in the cluster configuration. They
   * are not read from the environment. Default: none.
   */
  readonly settings?: Partial<ServerSettings>;
  /** Whether to mirror the log, term, vote and protocol events to text files. Default: false. */
  readonly hasTextRecords?: boolean;
  /** Whether to mirror jobs and recent log entries to the SQLite file `raft.db`. Default: false. */
  readonly hasDatabase?: boolean;
  /** Custom state machines from `defineMachine`. Every server needs them. Default: none. */
  readonly machines?: readonly MachineDefinition[] | undefined;
  /** Network faults to inject, for tests and demonstrations. Default: none. */
  readonly troubles?: InjectedFaults | undefined;
  /**
   * Called once if the server cannot continue, with a message for the operator.
   * By default, the message is thrown as an uncaught exception, which ends the process.
   */
  readonly onFatal?: (message: string) => void;
  /** Called after the server has been removed from the cluster. Default: only log the removal. */
  readonly onRemoved?: () => void;
};

const optionalFlagSchema = z.boolean().optional();
const serverOptionsSchema = optionsSchema({
  nodeId: stringSchema,
  configuration: loadedConfigurationSchema,
  dataRoot: stringSchema,
  logFormat: z.enum(['text', 'json']).optional(),
  settings: optionsSchema({
    logPath: stringSchema.optional(),
    isDebug: optionalFlagSchema,
    ownHost: stringSchema.optional(),
    bind: optionsSchema({
      host: stringSchema,
      port: z.int().min(1).max(65_535).optional(),
    }).optional(),
    hasTimes: optionalFlagSchema,
    featureLevelMax: z.int().positive().optional(),
    zone: stringSchema.optional(),
  } satisfies Record<keyof ServerSettings, z.ZodType>).optional(),
  hasTextRecords: optionalFlagSchema,
  hasDatabase: optionalFlagSchema,
  // `parseDefinitions` validates it.
  machines: z.unknown().optional(),
  troubles: optionsSchema({
    hasBadLinks: optionalFlagSchema,
    hasMoreElections: optionalFlagSchema,
    isCut: functionSchema.optional(),
  }).optional(),
  onFatal: functionSchema.optional(),
  onRemoved: functionSchema.optional(),
} satisfies Record<keyof ServerOptions, z.ZodType>);

/** The default `onFatal`. It throws outside the caller's stack, so no `catch` can hide it. */
export function throwUncaught(message: string): void {
  process.nextTick(() => {
    throw new Error(message);
  });
}

export function assertServerOptions(options: ServerOptions): void {
  assertArgument('runServer', 'options', serverOptionsSchema, options);
}

/** Throws for a StatefulSet, whose `nodes` are only seeds and must not form a cluster. */
export function assertEmbeddable(options: ServerOptions): void {
  assertServerOptions(options);
  if (options.configuration.statefulSet === undefined) return;
  throw new StartupError('only "gossip-raft server" follows a StatefulSet; list "nodes" instead');
}

import { z } from 'zod';
import {
  assertArgument,
  functionSchema,
  optionsSchema,
  stringSchema,
} from '../../common/errors/arguments.ts';
import { loadedConfigurationSchema } from '../../config/configuration-argument.ts';
import type { ServerSettings } from '../../config/environment.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { LogFormat } from '../../logging/event-log.ts';
import type { Troubles } from '../../transport/peer/fault-injection.ts';

export type ServerOptions = {
  readonly nodeId: string;
  readonly configuration: LoadedConfiguration;
  /** Holds the folders of all servers that run here. */
  readonly dataRoot: string;
  readonly logFormat: LogFormat;
  readonly settings: ServerSettings;
  /** Whether records for people are kept: the log, the term and the events as text. */
  readonly hasTextRecords: boolean;
  /** Whether `raft.db` is kept, for people who ask with SQL. */
  readonly hasDatabase?: boolean;
  /** Misfortune that is wanted; undefined: none. */
  readonly troubles?: Troubles | undefined;
  /** The server cannot go on; the text tells the operator why. */
  readonly onFatal: (sentence: string) => void;
  /** The server was removed from the cluster, and has said so. */
  readonly onRemoved: () => void;
};

// JavaScript callers may omit flags and settings, which are then off.
const flag = z.boolean().optional();
const serverOptionsSchema = optionsSchema({
  nodeId: stringSchema,
  configuration: loadedConfigurationSchema,
  dataRoot: stringSchema,
  logFormat: z.enum(['text', 'json']).optional(),
  settings: optionsSchema({
    logPath: stringSchema.optional(),
    isDebug: flag,
    ownHost: stringSchema.optional(),
    hasTimes: flag,
  } satisfies Record<keyof ServerSettings, z.ZodType>),
  hasTextRecords: flag,
  hasDatabase: flag,
  troubles: optionsSchema({ hasBadLinks: flag, hasMoreElections: flag }).optional(),
  onFatal: functionSchema,
  onRemoved: functionSchema,
} satisfies Record<keyof ServerOptions, z.ZodType>);

export function assertServerOptions(options: ServerOptions): void {
  assertArgument('runServer', 'options', serverOptionsSchema, options);
}

/** Limits of custom state machines. Apply checks most, so a change needs a new feature level. */
export const customLimits = {
  /** Machines per server. */
  machines: 16,
  /** Versions in one definition, including all previous ones. */
  versions: 8,
  nameLength: 64,
  /** Estimated memory of one machine's state. */
  stateBytes: 256 * 1024 * 1024,
  /** Nesting levels of a state or result. */
  depth: 100,
  /** The JSON input of a command or query. */
  inputBytes: 1024 * 1024,
  /** The JSON result of a command, which is cached for retries. */
  commandResultBytes: 64 * 1024,
  queryResultBytes: 1024 * 1024,
  /** The JSON patches of the commands in one transaction. */
  changeBytes: 4 * 1024 * 1024,
  /** The JSON patch of a migration, which the log holds in parts. */
  migrationBytes: 256 * 1024 * 1024,
  migrationPartBytes: 1024 * 1024,
} as const;

export const machineNameRule =
  '1 to 64 letters, digits or the characters _ and -, starting with a letter or digit';

/** Whether the string is a valid name for a machine, command or query. */
export const isMachineName = (name: string): boolean => /^[A-Za-z0-9][\w-]{0,63}$/.test(name);

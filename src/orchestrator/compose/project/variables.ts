import type { Diagnostics } from '../diagnostics.ts';
import { interpolate } from '../syntax/interpolate.ts';
import { parseDotenv, parseRawEnvFile } from '../syntax/parse-dotenv.ts';
import type { Position, SourceFile } from '../syntax/tree.ts';

type VariableMap = ReadonlyMap<string, string>;

export type VariablePolicy = {
  /** If set, a variable without a value is an error with this explanation, and not a warning. */
  readonly unsetError?: string;
};

/** The variables that a project's files can refer to. */
export class Variables {
  readonly values: VariableMap;
  readonly #policy: VariablePolicy;
  readonly #diagnostics: Diagnostics;

  constructor(values: VariableMap, policy: VariablePolicy, diagnostics: Diagnostics) {
    this.values = values;
    this.#policy = policy;
    this.#diagnostics = diagnostics;
  }

  with(name: string, value: string): Variables {
    return new Variables(new Map(this.values).set(name, value), this.#policy, this.#diagnostics);
  }

  /** Returns these variables plus `defaults`, which have lower precedence. */
  withDefaults(defaults: Iterable<readonly [string, string]>): Variables {
    return new Variables(new Map([...defaults, ...this.values]), this.#policy, this.#diagnostics);
  }

  /** Replaces the variables in `text`. `fallback` is consulted for names that are not set. */
  expand(text: string, position: Position, fallback?: VariableMap): string {
    return interpolate(text, {
      lookUp: name => this.values.get(name) ?? fallback?.get(name),
      onUnset: name => this.#reportUnset(name, position, 'an empty string is used'),
      onError: message => this.#diagnostics.error(position, message),
    });
  }

  /** Returns the value for a name that is listed without one, as in `environment: [TOKEN]`. */
  inherit(name: string, position: Position): string | undefined {
    const value = this.values.get(name);
    if (value === undefined) this.#reportUnset(name, position, 'the service does not get it');
    return value;
  }

  /** Returns the value of a variable that must be set, such as the content of a secret. */
  require(name: string, position: Position): string {
    const value = this.values.get(name);
    const { unsetError = 'set it, or add it to .env' } = this.#policy;
    if (value === undefined)
      this.#diagnostics.error(position, `the variable ${name} has no value: ${unsetError}`);
    return value ?? '';
  }

  /** Returns the variables of env files. Later files win, and can refer to earlier ones. */
  readEnvFiles(files: readonly { source: SourceFile; isRaw?: boolean }[]): VariableMap {
    const values = new Map<string, string>();
    for (const { source, isRaw } of files) {
      const parse = isRaw ? parseRawEnvFile : parseDotenv;
      const assignments = parse(source, (at, message) => this.#diagnostics.error(at, message));
      for (const { name, template, position } of assignments) {
        const value =
          template === undefined ? this.values.get(name) : this.expand(template, position, values);
        if (value !== undefined) values.set(name, value);
      }
    }
    return values;
  }

  #reportUnset(name: string, position: Position, consequence: string): void {
    const { unsetError } = this.#policy;
    if (unsetError === undefined)
      this.#diagnostics.warn(position, `the variable ${name} is not set: ${consequence}`);
    else this.#diagnostics.error(position, `the variable ${name} has no value: ${unsetError}`);
  }
}

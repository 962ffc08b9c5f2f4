import {
  describeValue,
  InvalidArgumentError,
  suggestName,
} from '../../common/errors/invalid-argument.ts';
import { listVersions, type MachineDefinition } from '../contract/definition.ts';
import { customLimits, isMachineName, machineNameRule } from './limits.ts';
import { storeState } from './run.ts';
import { InvalidData } from './store-value.ts';

const optionNames = ['name', 'version', 'initial', 'commands', 'queries', 'previous', 'migrate'];
const versionMax = 1_000_000;

type Options = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Options =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Validates a definition and returns a frozen copy. Errors start with `where`. */
export function parseDefinition(options: unknown, where: string, depth = 1): MachineDefinition {
  const fail = (problem: string): never => {
    throw new InvalidArgumentError(`${where}: ${problem}`);
  };
  if (!isObject(options)) {
    return fail(`got ${describeValue(options)}, expected { ${optionNames.join(', ')} }`);
  }
  const problem = findOptionProblem(options);
  if (problem !== undefined) fail(problem);
  if (depth > customLimits.versions) {
    fail(`a machine can have at most ${customLimits.versions} versions; drop the oldest`);
  }
  const { name, version, initial, commands, queries = {}, migrate } = options as MachineDefinition;
  const previous =
    options['previous'] === undefined
      ? undefined
      : parseDefinition(options['previous'], `${where}: previous`, depth + 1);
  if (previous !== undefined && (previous.name !== name || previous.version >= version)) {
    const actual = `"${previous.name}" version ${previous.version}`;
    fail(`previous is ${actual}, expected "${name}" with a version below ${version}`);
  }
  return Object.freeze({
    name,
    version,
    // A deeply frozen copy, because changes to it by the caller or by a command that resets the
    // state would differ between servers.
    initial: JSON.parse(JSON.stringify(initial), (_, value) => Object.freeze(value)),
    commands: Object.freeze({ ...commands }),
    queries: Object.freeze({ ...queries }),
    previous,
    migrate,
  });
}

function findOptionProblem(options: Options): string | undefined {
  const { name, version, initial, commands, queries = {}, previous, migrate } = options;
  const unknown = Object.keys(options).find(key => !optionNames.includes(key));
  if (unknown !== undefined) {
    return `unknown option ${describeValue(unknown)}; ${suggestName(unknown, optionNames)}`;
  }
  if (typeof name !== 'string' || !isMachineName(name)) {
    return `name is ${describeValue(name)}, expected ${machineNameRule}`;
  }
  if (!Number.isInteger(version) || Number(version) < 1 || Number(version) > versionMax) {
    return `version is ${describeValue(version)}, expected an integer from 1 to ${versionMax}`;
  }
  if ((previous === undefined) !== (migrate === undefined)) {
    return 'previous and migrate must be given together';
  }
  return (
    findInitialProblem(initial) ??
    findFunctionsProblem('commands', commands) ??
    findFunctionsProblem('queries', queries) ??
    (migrate === undefined ? undefined : findFunctionProblem('migrate', migrate))
  );
}

function findInitialProblem(initial: unknown): string | undefined {
  if (typeof initial !== 'object' || initial === null) {
    return `initial is ${describeValue(initial)}, expected an object or array such as { count: 0 }`;
  }
  try {
    storeState(initial);
    return undefined;
  } catch (error) {
    if (!(error instanceof InvalidData)) throw error;
    return `initial: ${error.message}`;
  }
}

function findFunctionsProblem(path: string, functions: unknown): string | undefined {
  if (!isObject(functions)) {
    return `${path} is ${describeValue(functions)}, expected an object of functions`;
  }
  for (const [name, value] of Object.entries(functions)) {
    const problem = isMachineName(name)
      ? findFunctionProblem(`${path}.${name}`, value)
      : `${path} has the name ${describeValue(name)}, expected ${machineNameRule}`;
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function findFunctionProblem(path: string, value: unknown): string | undefined {
  if (typeof value !== 'function') return `${path} is ${describeValue(value)}, expected a function`;
  const kind = Object.prototype.toString.call(value);
  return kind === '[object Function]' ? undefined : `${path} must be a synchronous function`;
}

/** Validates the machines of one server. */
export function parseDefinitions(machines: unknown, where: string): MachineDefinition[] {
  if (!Array.isArray(machines)) {
    throw new InvalidArgumentError(`${where} is ${describeValue(machines)}, expected an array`);
  }
  if (machines.length > customLimits.machines) {
    const limit = `the limit is ${customLimits.machines}`;
    throw new InvalidArgumentError(`${where} has ${machines.length} machines; ${limit}`);
  }
  const definitions = Array.from(machines, (item, i) => parseDefinition(item, `${where}[${i}]`));
  const names = definitions.map(({ name }) => name);
  const duplicate = names.find((name, index) => names.indexOf(name) < index);
  if (duplicate === undefined) return definitions;
  throw new InvalidArgumentError(
    `${where} has two machines named "${duplicate}"; pass only the newest version, with the ` +
      'older one as its "previous"',
  );
}

/** Identifies a version of a machine in gossip, as in `bank@2`. */
export const toLabel = ({ name, version }: Pick<MachineDefinition, 'name' | 'version'>): string =>
  `${name}@${version}`;

export const listLabels = (definitions: readonly MachineDefinition[]): string[] =>
  definitions.flatMap(listVersions).map(toLabel);

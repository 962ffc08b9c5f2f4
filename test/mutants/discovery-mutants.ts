import { inFile, type Mutant, withFocus } from './mutant.ts';

const mutant = (name: string, file: string, from: string, to: string): Mutant =>
  withFocus('discovery')(`discovery: ${name}`, inFile(`orchestrator/${file}`, from, to));

/** Mutants of the rules that keep deployments and networks apart. */
export const discoveryMutants: readonly Mutant[] = [
  mutant('a rollback loses writes', 'discovery/routes.ts', 'node === movingTo', "node === ''"),
  mutant(
    'a relay reaches any container',
    'discovery/relay-link.ts',
    'target.address === address',
    "target.address !== ''",
  ),
  mutant(
    'a fenced container gets traffic',
    'discovery/routes.ts',
    'entry.epoch === epoch',
    'epoch > 0',
  ),
  mutant(
    'a relay joins a denied network',
    'discovery/shared-networks.ts',
    'allowed.includes(externalName)',
    'allowed.length > 0',
  ),
  mutant(
    'two deployments share a network',
    'drivers/container/network-provider.ts',
    'buildResourceName(scope,',
    'buildResourceName(owner,',
  ),
];

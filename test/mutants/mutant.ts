/** Only a seed may kill a mutant with such a focus: one with the shipped clients, or a storage seed. */
export const seedOnlyFocuses = [
  'storage',
  'clients',
  'cutClient',
  'frozenLeader',
  'brokenPort',
] as const;

/** A deliberate bug, defined by text replacements in the source. */
export type Mutant = {
  readonly name: string;
  readonly edits: readonly {
    readonly file: string;
    readonly from: string;
    readonly to: string;
  }[];
  /**
   * Narrows the search, either to the few seeds that can expose the bug (see `seeds.ts`) or to
   * dedicated checkers that replace the simulator (see `checkers.ts`).
   */
  readonly focus?:
    | (typeof seedOnlyFocuses)[number]
    | 'access'
    | 'leases'
    | 'members'
    | 'nonVoters'
    | 'logLoss'
    | 'rollback'
    | 'divergence'
    | 'sleep'
    | 'machines'
    | 'keys'
    | 'etcd'
    | 'jobs'
    | 'bullmq'
    | 'services'
    | 'fleet'
    | 'quota'
    | 'textFiles'
    | 'agentAccess'
    | 'discovery'
    | 'legacy'
    | 'limits'
    | 'losses'
    | 'regions'
    | 'restore'
    | 'retention'
    | 'slowness'
    | 'statefulSet'
    | 'handOver'
    | 'tls'
    | 'tree'
    | 'gateway';
};

type Edit = Mutant['edits'][number];
type MakeMutant = (name: string, ...edits: Edit[]) => Mutant;

export const inFile = (file: string, from: string, to: string): Edit => ({
  file: `src/${file}`,
  from,
  to,
});

export const mutant: MakeMutant = (name, ...edits) => ({ name, edits });

/** Returns a factory for mutants in the given category (see `Mutant.focus`). */
export const withFocus =
  (focus: NonNullable<Mutant['focus']>): MakeMutant =>
  (name, ...edits) => ({ name, edits, focus });

export const leaseMutant = withFocus('leases');
export const memberMutant = withFocus('members');
export const machineMutant = withFocus('machines');
export const keyMutant = withFocus('keys');
export const sleepMutant = withFocus('sleep');
export const textFileMutant = withFocus('textFiles');
export const legacyMutant = withFocus('legacy');

/** The checks of `doctor`, in the order in which it prints them. */
export const checkNames = [
  'quorum',
  'reachability',
  'versions',
  'state',
  'clocks',
  'disk',
  'quota',
  'limits',
  'certificates',
  'backups',
  'services',
  'configuration',
] as const;
export type CheckName = (typeof checkNames)[number];

/** A kind of problem that makes requests fail, or soon will. */
export type ConditionDefinition = {
  /** The check of `doctor` that lists it. */
  readonly check: CheckName;
  /** An error has cost availability or fault tolerance. A warning has not yet. */
  readonly severity: 'error' | 'warning';
  /** The problem in general terms, without a full stop, for the alert and the manual. */
  readonly summary: string;
  /** What to do, in full sentences. */
  readonly remedy: string;
  /** Set if no request is at risk, so that health stays GREEN and no alert rule is generated. */
  readonly isAdvisory?: boolean;
  /** The hand-written alert rule that covers it. Without one, a rule is generated. */
  readonly alert?: string;
  /** The resource limits whose exhaustion it reports, such as `limits.httpStreamsMax`. */
  readonly limits?: readonly string[];
};

export type ConditionDefinitions = Readonly<Record<string, ConditionDefinition>>;

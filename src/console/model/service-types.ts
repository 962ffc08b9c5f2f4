/* The parts of the HTTP API's service responses that the console reads. */

export type Instance = {
  readonly id: string;
  readonly node: string | null;
  readonly state: string;
  readonly restarts: number;
  readonly addresses: readonly { readonly address: string }[];
  readonly message: string;
  readonly changed_at: string;
};

export type Service = {
  readonly name: string;
  readonly replicas: number;
  readonly instances: readonly Instance[];
};

export type Placement = {
  readonly number: number;
  readonly at: string;
  readonly deployment: string;
  readonly instance: string;
  readonly from: string | null;
  readonly to: string | null;
  readonly why: string;
  readonly scores: readonly {
    readonly node: string;
    readonly score: number | null;
    readonly why: string;
  }[];
};

export type DeploymentSummary = {
  readonly name: string;
  readonly services: readonly string[];
  readonly by: string;
  readonly changed_at: string;
};

export type Deployment = Omit<DeploymentSummary, 'services'> & {
  readonly services: readonly Service[];
  readonly can_roll_back: boolean;
  readonly decisions: readonly Placement[];
  readonly published: readonly {
    readonly host: string;
    readonly port: number;
    readonly service: string;
    readonly message: string;
  }[];
};

export type ServiceNode = {
  readonly name: string;
  readonly state: string;
  readonly level: number | null;
  /** The used fractions of the CPU and the memory. */
  readonly cpu: number;
  readonly memory: number;
  readonly drivers: Readonly<Record<string, { readonly usable: boolean; readonly note: string }>>;
  readonly labels: Readonly<Record<string, string>>;
  readonly instances: readonly string[];
};

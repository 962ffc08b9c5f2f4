import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { QueryFields } from '../../machines/runtime/registry.ts';
import type { Unit } from '../../machines/services/unit.ts';
import { BadDeployment } from '../../orchestrator/compose/bad-deployment.ts';
import {
  type ParsedDeployment,
  readDeployment,
} from '../../orchestrator/compose/read-deployment.ts';
import { composeNameSchema } from '../../orchestrator/spec/field-rules.ts';
import { RequestProblem } from '../core/problem.ts';
import { type ValidationErrorFormat, validateInput } from '../core/validate.ts';

export type DeploymentContext = {
  /** The target cluster. Services may not publish its servers' ports. */
  readonly client: Pick<ClusterClient, 'servers'>;
  /** The restrictions on workloads. If undefined, only the servers enforce them. */
  readonly workloads: Pick<Workloads, 'allow' | 'gatewayPort'> | undefined;
  /**
   * Derives the deployment name if the Compose file has no `name`. If this returns undefined, the
   * file is rejected.
   */
  readonly nameOf: (units: readonly Unit[]) => string | undefined;
  /** The sender's identity, which is recorded with the deployment. */
  readonly by: string;
};
type SubmittedDeployment = {
  readonly desired: QueryFields<'services.plan'>;
  /** Warnings about ignored parts of the document. */
  readonly warnings: readonly string[];
};

const codes = { unreadable: 'badJson', tooLarge: 'tooLarge', wrong: 'wrongShape' } as const;

/** Parses a Compose file into the input of `services.deploy`. Throws a RequestProblem. */
export function parseDeploymentRequest(
  text: Uint8Array,
  { client, workloads, nameOf, by }: DeploymentContext,
): SubmittedDeployment {
  const { allow, gatewayPort = 0 } = workloads ?? {};
  // Servers on the same machine listen on consecutive ports, starting at `gatewayPort`.
  const takenPorts = new Set(
    client.servers.flatMap(({ port }, index) => [port, gatewayPort + index]),
  );
  const rules = { takenPorts, allow, addresses: allow?.addresses ?? [] };
  const { source, units, warnings, ...document } = read(text, rules);
  const name = validateInput(composeNameSchema, document.name ?? nameOf(units), nameErrorFormat);
  return { desired: { name, source, units, by }, warnings };
}

const nameErrorFormat: ValidationErrorFormat = {
  ...{ code: 'wrongShape', noun: 'name' },
  describePath: () => 'the name of the deployment',
  hint: 'Begin the document with a line such as "name: shop".',
};

function read(...[text, rules]: Parameters<typeof readDeployment>): ParsedDeployment {
  try {
    return readDeployment(text, rules);
  } catch (error) {
    if (!(error instanceof BadDeployment)) throw error;
    throw new RequestProblem(codes[error.kind], error.message, error.hint);
  }
}

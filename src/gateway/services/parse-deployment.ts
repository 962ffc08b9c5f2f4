import { RequestProblem } from '../../api/core/problem.ts';
import { shapedBy, type Wording } from '../../api/core/validate.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { QueryFields } from '../../machines/runtime/registry.ts';
import type { Unit } from '../../machines/services/unit.ts';
import { BadDeployment } from '../../orchestrator/compose/bad-deployment.ts';
import { type ReadDeployment, readDeployment } from '../../orchestrator/compose/read-deployment.ts';
import { composeName } from '../../orchestrator/spec/field-rules.ts';
import { jsonType, requireType } from '../http/guards/origin-check.ts';
import { type BodyRule, largeBody } from '../http/request/bodies.ts';
import { readBody } from '../http/request/read-body.ts';

const yamlType = /^(?:application|text)\/(?:x-)?yaml$/;
const curlFlags = "-H 'content-type: application/yaml' --data-binary @app.yaml";

/** Reads a Compose file in YAML or JSON. */
export const composeBody: BodyRule<Uint8Array> = {
  shape: undefined,
  async read(ctx, bodyMaxBytes) {
    requireType(ctx, [jsonType, yamlType], 'YAML or JSON', curlFlags);
    const bytes = await readBody(ctx, largeBody(bodyMaxBytes));
    return { value: bytes, bytes };
  },
};

export type DeploymentSender = {
  /** The target cluster. Services may not publish its servers' ports. */
  readonly client: Pick<ClusterClient, 'servers'>;
  /** The restrictions on workloads. If undefined, only the servers enforce them. */
  readonly workloads: Pick<Workloads, 'allow' | 'gatewayPort'> | undefined;
  /** Names a document that has no `name`. Returning undefined makes the name required. */
  readonly nameOf: (units: readonly Unit[]) => string | undefined;
  /** The sender's identity, which is recorded with the deployment. */
  readonly by: string;
};
type WrittenDeployment = {
  readonly wanted: QueryFields<'services.plan'>;
  /** Warnings about ignored parts of the document. */
  readonly warnings: readonly string[];
};

const codes = { unreadable: 'badJson', tooLarge: 'tooLarge', wrong: 'wrongShape' } as const;

/** Parses a Compose file into the input of `services.deploy`. Throws a RequestProblem. */
export function writtenDeployment(
  text: Uint8Array,
  { client, workloads, nameOf, by }: DeploymentSender,
): WrittenDeployment {
  const { allow, gatewayPort = 0 } = workloads ?? {};
  // Servers on the same machine listen on consecutive ports, starting at `gatewayPort`.
  const takenPorts = new Set(
    client.servers.flatMap(({ port }, place) => [port, gatewayPort + place]),
  );
  const rules = { takenPorts, allow, addresses: allow?.addresses ?? [] };
  const { source, units, warnings, ...said } = read(text, rules);
  const name = shapedBy(composeName, said.name ?? nameOf(units), nameWording);
  return { wanted: { name, source, units, by }, warnings };
}

const nameWording: Wording = {
  ...{ code: 'wrongShape', noun: 'name' },
  placeOf: () => 'the name of the deployment',
  hint: 'Begin the document with a line such as "name: shop".',
};

function read(...[text, rules]: Parameters<typeof readDeployment>): ReadDeployment {
  try {
    return readDeployment(text, rules);
  } catch (error) {
    if (!(error instanceof BadDeployment)) throw error;
    throw new RequestProblem(codes[error.is], error.message, error.hint);
  }
}

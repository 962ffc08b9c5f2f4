import { RequestProblem } from '../../api/core/problem.ts';
import { formatPlacement, listPlacedServices } from '../../api/services/placed-services.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { formatAddress } from '../../common/addresses.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { describeListenError } from '../../common/errors/listen-errors.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { parseDeploymentInTurn } from '../../gateway/services/parse-in-turn.ts';
import { DeploymentListener, type DocumentSender } from '../../gateway/services/tcp-listener.ts';
import type { QueryFields } from '../../machines/runtime/registry.ts';
import { nameMaxBytes, type Unit } from '../../machines/services/unit.ts';
import { isParsableDocument } from '../../orchestrator/compose/read-deployment.ts';
import { prepareDeployment } from '../../requests/services/prepare-deployment.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { runOperation } from '../support/run-operation.ts';

/** Opens the TCP listener for compose files if workloads are enabled. Logs its address or error. */
export async function openDeploymentGateway(
  node: string,
  client: ClusterClient,
  { workloads }: LoadedConfiguration,
  credentials: CredentialStore,
): Promise<DeploymentListener | undefined> {
  if (workloads === undefined) return undefined;
  const { gatewayPort: port, gatewayHost: host, gatewayToken: token } = workloads;
  // Deploy with the sender's token, so that the request never gets the permissions of the agent's
  // certificate.
  const handleDocument = (text: Uint8Array, sender: DocumentSender) =>
    deploy(text, { client: client.withToken(sender.userToken), workloads, ...sender }).catch(
      formatFailure,
    );
  const authorize = (userToken: string) =>
    client.withToken(userToken).authorize('services.deploy', commandTimeoutMs);
  const log = (message: string) => process.stderr.write(`${node} ${message}\n`);
  try {
    const isComplete = isParsableDocument;
    const listener = await DeploymentListener.open({
      host,
      port,
      token,
      credentials,
      authorize,
      isComplete,
      handle: handleDocument,
    });
    log(`accepts deployments on ${formatAddress({ host, port: listener.port })}`);
    return listener;
  } catch (error) {
    log(`cannot accept deployments over TCP: ${describeListenError(error)}`);
    return undefined;
  }
}

type DeployContext = DocumentSender & {
  readonly client: ClusterClient;
  readonly workloads: Workloads;
};

async function deploy(text: Uint8Array, sender: DeployContext): Promise<readonly string[]> {
  const { client, workloads } = sender;
  const request = await parseDeploymentInTurn(text, { ...sender, deriveName }, commandTimeoutMs);
  const { desired } = request;
  if (sender.wentIdle) await assertNoServiceRemoved(client, desired);
  const warnings = await prepareDeployment(client, request, {
    workloads,
    acceptsLoss: false,
    timeoutMs: commandTimeoutMs,
  });
  const { placed, isChanged } = await runOperation(client, { op: 'services.deploy', ...desired });
  const services = listPlacedServices(desired.units, placed);
  const unplacedServices = desired.units
    .flatMap(unit => unit.services)
    .filter(name => !services.some(({ service }) => service === name));
  return [
    ...services.map(
      placement =>
        `accepted ${placement.service} ${placement.instance} -> ${formatPlacement(placement)}`,
    ),
    ...unplacedServices.map(service => `accepted ${service}`),
    ...(isChanged ? [] : ['nothing has changed']),
    ...warnings.map(warning => `warning: ${warning}`),
  ];
}

/**
 * Throws RequestProblem if the document would remove a service. Used when the sender went idle
 * without ending the document, since the missing services may still be in transit.
 */
async function assertNoServiceRemoved(
  client: ClusterClient,
  { name, units }: QueryFields<'services.plan'>,
): Promise<void> {
  const leaseReadOptions = { consistency: 'lease' } as const;
  const { answer } = await client.query(
    'services.get',
    { name },
    leaseReadOptions,
    commandTimeoutMs,
  );
  const declaredServices = units.flatMap(({ services }) => services);
  const deployedServices = answer.found?.plan.units.flatMap(({ unit }) => unit.services) ?? [];
  const omittedServices = deployedServices.filter(service => !declaredServices.includes(service));
  if (omittedServices.length === 0) return;
  const detail =
    `the document may be incomplete and would remove ${omittedServices.join(', ')} from ${name}; ` +
    'to end it, half-close the connection or send the line "..."';
  throw new RequestProblem('aborted', detail, '');
}

/** Derives a stable deployment name from the service names, since TCP provides no file name. */
const deriveName = (units: readonly Unit[]): string =>
  units
    .flatMap(({ services }) => services)
    .join('-')
    .slice(0, nameMaxBytes);

function formatFailure(error: unknown): readonly string[] {
  if (error instanceof RequestProblem) return [`rejected: ${error.message}`];
  if (!(error instanceof ClusterError)) {
    process.stderr.write(`deployment over TCP failed: ${(error as Error).stack}\n`);
    return ['unknown: internal server error; see the server log'];
  }
  // With an unknown outcome the deployment may still commit. Sending it again is safe.
  return [`${error.outcome === 'unknown' ? 'unknown' : 'rejected'}: ${error.message}`];
}

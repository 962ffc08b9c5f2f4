import {
  type DeploymentRequest,
  type DesiredDeployment,
  getDeploymentRules,
  toDeploymentRequest,
} from '../../api/services/parse-deployment.ts';
import {
  collectLoadReports,
  formatPlacement,
  listPlacedServices,
} from '../../api/services/placed-services.ts';
import { submitDeployment } from '../../api/services/submit-deployment.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { planDeployment, toPlanBody } from '../../gateway/services/plan-deployment.ts';
import { formatDiagnostic } from '../../orchestrator/compose/bad-deployment.ts';
import { inspectDeployment } from '../../orchestrator/compose/read-deployment.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, printNotice, printResult } from '../support/print.ts';
import { runOperation } from '../support/run-operation.ts';
import { commandTimeoutMs, withClient } from '../support/with-client.ts';
import { checkDeployment, countOf, formatDiagnostics } from './check-deployment.ts';
import { createLocalWorkspace } from './local-workspace.ts';
import { getUserName } from './services.ts';

type DeployOptions = ClientOptions & {
  readonly file?: readonly string[];
  readonly name?: string;
  readonly profile?: readonly string[];
  readonly envFile?: readonly string[];
  readonly projectDirectory?: string;
  readonly plan?: boolean;
  readonly check?: boolean;
};
type Output = { readonly json: object; readonly lines: readonly string[] };

/** `gossip-raft deploy`: deploys a project and prints the placement. `--plan` is a dry run. */
export async function deploy(files: readonly string[], options: DeployOptions): Promise<void> {
  const { file: namedFiles = [], name, profile: profiles, envFile: envFiles } = options;
  if (files.length > 0 && namedFiles.length > 0)
    throw new StartupError(
      'the order of the files is ambiguous: put -f before every file, or before none',
    );
  const project = {
    ...{ workspace: createLocalWorkspace(), paths: [...files, ...namedFiles] },
    ...{ profiles, envFiles, projectFolder: options.projectDirectory },
  };
  if (options.check === true) return checkDeployment({ from: project, name }, options);
  await withClient(options, async (client, { workloads }) => {
    const rules = getDeploymentRules({ client, workloads });
    const { deployment, failure, warnings } = inspectDeployment({ from: project, name }, rules);
    for (const line of formatDiagnostics('warning', warnings)) printNotice(line);
    if (failure !== undefined || deployment === undefined) {
      const errors = (failure?.errors ?? []).map(formatDiagnostic);
      const heading =
        errors.length > 1 ? [`nothing was deployed: ${countOf(errors, 'error')}`] : [];
      throw new StartupError([...heading, ...errors].join('\n'));
    }
    const request = toDeploymentRequest(deployment, { by: getUserName() });
    await collectLoadReports(client, workloads, commandTimeoutMs);
    const { result, warnings: clusterWarnings } = await submit(client, request, options);
    for (const warning of clusterWarnings) printNotice(`warning: ${warning}`);
    const allWarnings = [...warnings.map(({ message }) => message), ...clusterWarnings];
    printResult(options, { ...result.json, warnings: allWarnings }, result.lines);
  });
}

async function submit(client: ClusterClient, request: DeploymentRequest, { plan }: DeployOptions) {
  const warnings = await warnOfReplacedProject(client, request.desired);
  const send = plan === true ? previewDeployment : applyDeployment;
  const target = { client, timeoutMs: commandTimeoutMs };
  return await submitDeployment({ ...request, warnings }, target, desired => send(client, desired));
}

/** Names come from files and folders, so two unrelated projects can have the same one. */
async function warnOfReplacedProject(
  client: ClusterClient,
  { name, units }: DesiredDeployment,
): Promise<readonly string[]> {
  const query = client.query('services.get', { name }, { consistency: 'lease' }, commandTimeoutMs);
  const response = await query.catch(error => {
    // A user may be allowed to deploy but not to read.
    if (!isAccessError(error)) throw error;
  });
  const deployed = response?.answer.found?.plan.units.flatMap(({ unit }) => unit.services) ?? [];
  const isRelated = units.some(({ services }) =>
    services.some(service => deployed.includes(service)),
  );
  if (deployed.length === 0 || isRelated) return [];
  return [
    `this replaces the deployment "${name}", whose services are all different (${deployed.join(', ')}); to keep both, give them different names`,
  ];
}

async function previewDeployment(
  client: ClusterClient,
  desired: DesiredDeployment,
): Promise<Output> {
  const plan = await planDeployment(client, desired, commandTimeoutMs);
  const decisionLines = plan.decisions.map(({ unit, from = '-', to = 'nowhere', why, scores }) => {
    const scoreList = scores.map(({ node, score, why: reason }) => `${node} ${score ?? reason}`);
    return formatRow(unit, `${from} -> ${to}`, why, `(${scoreList.join(', ')})`);
  });
  const lines = [
    ...decisionLines,
    ...plan.ends.map(({ unit, node = '-' }) => formatRow(unit, `${node} -> ends`)),
    ...(plan.isWhole ? [] : ['(further changes omitted)']),
    ...(plan.isChanged ? [] : ['nothing would change']),
  ];
  return { json: toPlanBody(plan), lines };
}

async function applyDeployment(client: ClusterClient, desired: DesiredDeployment): Promise<Output> {
  const { placed, isChanged } = await runOperation(client, { op: 'services.deploy', ...desired });
  const instances = listPlacedServices(desired.units, placed);
  const lines = instances.map(entry =>
    formatRow(entry.service, entry.instance, formatPlacement(entry)),
  );
  return {
    json: { name: desired.name, changed: isChanged, instances },
    lines: isChanged ? lines : [...lines, 'nothing has changed'],
  };
}

import { addOrigin } from '../../api/services/origin.ts';
import { toDeploymentRequest } from '../../api/services/parse-deployment.ts';
import { formatPlacement } from '../../api/services/placed-services.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { formatDiagnostic } from '../../orchestrator/compose/bad-deployment.ts';
import { inspectDeployment } from '../../orchestrator/compose/read-deployment.ts';
import { type LossOptions, requireAcceptance, sendConfirmable } from '../support/accept-loss.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { formatRow, printNotice, printResult } from '../support/print.ts';
import { checkDeployment, countOf, formatDiagnostics } from './check-deployment.ts';
import { createLocalWorkspace } from './local-workspace.ts';
import { withOverwrites } from './overwrite-files.ts';
import { findOrigin } from './project-origin.ts';
import { listDeployLosses } from './replaced-services.ts';
import { deployProject, getRules, planProject } from './requests.ts';
import type { Placement, Plan, ProjectRequest, Submitted } from './service-types.ts';
import { getUserName } from './user-name.ts';
import { type WaitOptions, waitIfRequested } from './wait.ts';
import { withServices } from './with-services.ts';

type DeployOptions = ClientOptions &
  LossOptions &
  WaitOptions & {
    readonly file?: readonly string[];
    readonly name?: string;
    readonly profile?: readonly string[];
    readonly envFile?: readonly string[];
    readonly projectDirectory?: string;
    readonly overwrite?: readonly string[];
    readonly plan?: boolean;
    readonly check?: boolean;
  };
type Output = Submitted<object> & { readonly lines: readonly string[] };

/** `gossip-raft deploy`: deploys a project and prints the placement. `--plan` is a dry run. */
export async function deploy(files: readonly string[], options: DeployOptions): Promise<void> {
  const { file: namedFiles = [], name, profile: profiles, envFile: envFiles } = options;
  if (files.length > 0 && namedFiles.length > 0)
    throw new StartupError(
      'the order of the files is ambiguous: put -f before every file, or before none',
    );
  const project = {
    workspace: createLocalWorkspace(),
    paths: [...files, ...namedFiles],
    profiles,
    envFiles,
    projectFolder: options.projectDirectory,
  };
  const input = { from: project, name };
  if (options.check === true) return checkDeployment(input, options);
  await withServices(options, async api => {
    const rules = await getRules(api);
    const { deployment, failure, warnings } = inspectDeployment(input, rules);
    for (const line of formatDiagnostics('warning', warnings)) printNotice(line);
    if (failure !== undefined || deployment === undefined) {
      const errors = (failure?.errors ?? []).map(formatDiagnostic);
      const heading =
        errors.length > 1 ? [`nothing was deployed: ${countOf(errors, 'error')}`] : [];
      throw new StartupError([...heading, ...errors].join('\n'));
    }
    const origin = findOrigin(deployment.folder);
    const source = addOrigin(deployment.source, origin);
    const asWritten = toDeploymentRequest({ ...deployment, source }, { by: getUserName() });
    const request = { ...withOverwrites(asWritten, options.overwrite), input };
    const losses = await listDeployLosses(api, request, origin);
    if (options.plan !== true) requireAcceptance(losses, options);
    const output = await submit(api, request, options);
    const clusterWarnings = [...new Set([...losses, ...output.warnings])];
    for (const warning of clusterWarnings) printNotice(`warning: ${warning}`);
    const allWarnings = [...warnings.map(({ message }) => message), ...clusterWarnings];
    printResult(options, { ...output.result, warnings: allWarnings }, output.lines);
    if (options.plan !== true) await waitIfRequested(api, { name: request.desired.name }, options);
  });
}

async function submit(api: Api, request: ProjectRequest, options: DeployOptions): Promise<Output> {
  if (options.plan === true) {
    const preview = await planProject(api, request);
    return { ...preview, lines: formatPlan(preview.result) };
  }
  // The command has checked the project, so a gateway without guards may run it too.
  const deployed = await sendConfirmable(options, confirm =>
    deployProject(api, { ...request, confirm: confirm || undefined }),
  );
  return { ...deployed, lines: formatInstances(deployed.result) };
}

const formatPlan = ({ decisions, ends, whole, changes }: Plan): readonly string[] => [
  ...decisions.map(({ service, from, to, why, scores }) => {
    const scoreList = scores.map(({ node, score, why: reason }) => `${node} ${score ?? reason}`);
    const move = `${from ?? '-'} -> ${to ?? 'nowhere'}`;
    return formatRow(service, move, why, `(${scoreList.join(', ')})`);
  }),
  ...ends.map(({ service, node }) => formatRow(service, `${node ?? '-'} -> ends`)),
  ...(whole ? [] : ['(further changes omitted)']),
  ...(changes ? [] : ['nothing would change']),
];

const formatInstances = ({ instances, changed }: Placement): readonly string[] => [
  ...instances.map(entry => formatRow(entry.service, entry.instance, formatPlacement(entry))),
  ...(changed ? [] : ['nothing has changed']),
];

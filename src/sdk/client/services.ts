import type { UpdateBody } from '../../api/services/update-body.ts';
import { guardMethods } from '../../common/errors/surplus-arguments.ts';
import {
  type CallOptions,
  checkCallOptions,
  checkWriteOptions,
  type WriteOptions,
  writeFields,
} from './arguments/call-options.ts';
import {
  boolean,
  exactOptional,
  integer,
  isRecord,
  nonEmptyText,
  object,
  optional,
  pathName,
} from './arguments/checks.ts';
import { json } from './arguments/json-checks.ts';
import type { ClientSession, DeploymentBody, DeploymentChange } from './transport/transport.ts';

export type DeployOptions = WriteOptions & {
  /** The name of the deployment. Defaults to the file's `name`. */
  readonly name?: string;
  /**
   * Accepts that it replaces all services of the deployment, or removes those of an inactive profile.
   * By default, it fails with `unconfirmedLoss`.
   */
  readonly confirm?: boolean | undefined;
};

export type DeployResult = {
  readonly name: string;
  /** False if the deployment was already in this state. */
  readonly changed: boolean;
  /** Describes the ignored parts of the Compose file. */
  readonly warnings: readonly string[];
};

export type ServiceInstance = {
  readonly id: string;
  /** Undefined until the instance is placed. */
  readonly node: string | undefined;
  readonly state: DeploymentBody['services'][number]['instances'][number]['state'];
  readonly restarts: number;
  readonly addresses: DeploymentBody['services'][number]['instances'][number]['addresses'];
  /** Explains the state, for example why the instance is not placed. */
  readonly message: string;
};

export type Deployment = {
  readonly name: string;
  readonly services: readonly {
    readonly name: string;
    readonly replicas: number;
    readonly instances: readonly ServiceInstance[];
  }[];
  /** The published ports, and the nodes that listen on each. */
  readonly published: DeploymentBody['published'];
  readonly canRollBack: boolean;
  /** The last update and why it failed. Undefined if the last change replaced no instances. */
  readonly update?: Pick<UpdateBody, 'state' | 'failure' | 'services'> | undefined;
};

export type RestartOptions = WriteOptions & {
  /** The service to restart. Defaults to all services of the deployment. */
  readonly service?: string;
  /** Use the images that the tags name now, as a new release. By default, the images stay the same. */
  readonly updateImages?: boolean | undefined;
};

export type RemoveOptions = WriteOptions & {
  /** Also delete the deployment's volumes with their data. Defaults to false. */
  readonly volumes?: boolean | undefined;
};

const checkRemove = object<RemoveOptions>({ volumes: optional(boolean), ...writeFields });
const checkDeploy = object<DeployOptions>({
  name: exactOptional(nonEmptyText),
  confirm: optional(boolean),
  ...writeFields,
});
const checkRestart = object<RestartOptions>({
  service: exactOptional(nonEmptyText),
  updateImages: optional(boolean),
  ...writeFields,
});
const checkReplicas = integer(0);

/** Deployments of the orchestrator. A change resolves once it is committed, before it is rolled out. */
export class Services {
  readonly #session: ClientSession;

  constructor(session: ClientSession) {
    this.#session = session;
  }

  /** Creates or updates a deployment from a Compose file, given as YAML text or as an object. */
  async deploy(compose: string | object, options: DeployOptions = {}): Promise<DeployResult> {
    (isRecord(compose) ? json : nonEmptyText)(compose, 'services.deploy: compose');
    checkDeploy(options, 'services.deploy: options');
    const document = typeof compose === 'string' ? compose : JSON.stringify(compose);
    const request = { document, name: options.name, confirm: options.confirm };
    const { name, changed, warnings } = await this.#session.write(options, (transport, attempt) =>
      transport.deploy(request, attempt),
    );
    return { name, changed, warnings };
  }

  /** Returns a deployment with its instances, or undefined if it does not exist. */
  async get(name: string, options: CallOptions = {}): Promise<Deployment | undefined> {
    pathName(name, 'services.get: name');
    checkCallOptions(options, 'services.get: options');
    const body = await this.#session.read(options, (transport, attempt) =>
      transport.getDeployment(name, attempt),
    );
    return body && decodeDeployment(body);
  }

  /** Returns the names of all deployments. `timeoutMs` applies to each page of 100. */
  async list(options: CallOptions = {}): Promise<string[]> {
    checkCallOptions(options, 'services.list: options');
    const names: string[] = [];
    let start: string | undefined;
    do {
      const page = await this.#session.read(options, (transport, attempt) =>
        transport.listDeployments(start, attempt),
      );
      names.push(...page.deployments.map(({ name }) => name));
      start = page.next ?? undefined;
    } while (start !== undefined);
    return names;
  }

  /** Sets the number of instances of one service. */
  async scale(
    name: string,
    service: string,
    replicas: number,
    options: WriteOptions = {},
  ): Promise<void> {
    nonEmptyText(service, 'services.scale: service');
    checkReplicas(replicas, 'services.scale: replicas');
    checkWriteOptions(options, 'services.scale: options');
    await this.#change(name, { type: 'scale', service, replicas }, options);
  }

  /** Replaces the instances of a deployment, or of one of its services. */
  async restart(name: string, options: RestartOptions = {}): Promise<void> {
    checkRestart(options, 'services.restart: options');
    const { service, updateImages } = options;
    await this.#change(name, { type: 'restart', service, updateImages }, options);
  }

  /** Restores a deployment's previous release. If it has had only one, undoes the last scale. */
  async rollback(name: string, options: WriteOptions = {}): Promise<void> {
    checkWriteOptions(options, 'services.rollback: options');
    await this.#change(name, { type: 'rollback' }, options);
  }

  /** Stops and removes a deployment, and keeps its volumes. Rejects with `deploymentNotFound` if there is none. */
  async remove(name: string, options: RemoveOptions = {}): Promise<void> {
    checkRemove(options, 'services.remove: options');
    await this.#change(name, { type: 'remove', volumes: options.volumes }, options);
  }

  #change(name: string, change: DeploymentChange, options: WriteOptions): Promise<void> {
    pathName(name, `services.${change.type}: name`);
    return this.#session.write(options, (transport, attempt) =>
      transport.changeDeployment(name, change, attempt),
    );
  }
}
guardMethods(Services.prototype, 'services', {
  deploy: 2,
  get: 2,
  list: 1,
  scale: 4,
  restart: 2,
  rollback: 2,
  remove: 2,
});

const decodeDeployment = (body: DeploymentBody): Deployment => ({
  name: body.name,
  services: body.services.map(({ name, replicas, instances }) => ({
    name,
    replicas,
    instances: instances.map(({ id, node, state, restarts, addresses, message }) => ({
      id,
      node: node ?? undefined,
      state,
      restarts,
      addresses,
      message,
    })),
  })),
  published: body.published,
  canRollBack: body.can_roll_back,
  ...(body.update && {
    update: {
      state: body.update.state,
      failure: body.update.failure,
      services: body.update.services,
    },
  }),
});

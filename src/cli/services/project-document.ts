import { isDeepStrictEqual } from 'node:util';
import { toBuffer } from '../../common/codec/byte-string.ts';
import { findOriginLine } from '../../machines/services/redact.ts';
import { flattenProject } from '../../orchestrator/compose/flatten-project.ts';
import { inspectDeployment } from '../../orchestrator/compose/read-deployment.ts';
import type { ProjectRequest } from './service-types.ts';

/** A Compose file for `POST /v1/deployments`, and the warnings that the gateway will have about it. */
type ProjectDocument = { readonly text: string; readonly warnings: readonly string[] };

/**
 * Returns a document from which a gateway, without this machine's files and variables, reads exactly
 * the requested deployment. Returns undefined if neither the first file nor the flattened project is
 * one.
 */
export function toDocument({ desired, input }: ProjectRequest): ProjectDocument | undefined {
  const { name, source, units } = desired;
  const accept = (text: string): ProjectDocument | undefined => {
    const [from, rules] = [Buffer.from(text), { takenPorts: new Set<number>(), allow: undefined }];
    const { deployment, failure, warnings } = inspectDeployment({ from, name }, rules);
    const isSame =
      failure === undefined &&
      isDeepStrictEqual(deployment?.units, units) &&
      // A gateway of the previous release can prefer the document's name, and replace that deployment.
      (inspectDeployment({ from }, rules).deployment?.name ?? name) === name;
    return isSame ? { text, warnings: warnings.map(({ message }) => message) } : undefined;
  };
  return (
    accept(toBuffer(source).toString()) ?? accept(findOriginLine(source) + flattenProject(input))
  );
}

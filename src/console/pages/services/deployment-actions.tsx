import { routeRequest } from '../../../api/calls/route-request.ts';
import { ApiError } from '../../api/http.ts';
import { useResource } from '../../api/use-resource.ts';
import type { Deployment, Instance, Service } from '../../model/service-types.ts';
import { navigate } from '../../state/location.ts';
import { Action } from '../../ui/action.tsx';
import { Field } from '../../ui/forms.tsx';

type Props = { readonly deployment: Deployment };

const needs = ['services:deploy'] as const;

export function DeploymentActions({ deployment }: Props) {
  const { name } = deployment;
  const params = { name };
  return (
    <>
      <Action
        label="Restart"
        needs={needs}
        dialog={{ title: `Restart ${name}?`, body: 'Its instances are replaced one at a time.' }}
        run={({ write }) => write('POST /v1/deployments/{name}/restart', { params })}
        done="The restart has begun."
      />
      <Action
        label="Roll back"
        needs={needs}
        obstacle={deployment.can_roll_back ? undefined : 'There is no earlier release'}
        dialog={{ title: `Roll back ${name}?`, body: 'Its previous release is restored.' }}
        run={({ write }) => write('POST /v1/deployments/{name}/rollback', { params })}
        done="The rollback has begun."
      />
      <Action
        label="Remove"
        isDestructive
        needs={needs}
        dialog={{
          title: `Remove ${name}?`,
          body: 'All its instances stop. Its volumes are kept until you delete them under Volumes.',
        }}
        run={async ({ write }) => {
          const { removed } = await write('DELETE /v1/deployments/{name}', { params });
          if (!removed)
            throw new ApiError('deploymentNotFound', 'the deployment had already been removed');
          navigate('/services');
        }}
        done="The deployment was removed."
      />
    </>
  );
}

export const ScaleAction = ({ deployment, service }: Props & { readonly service: Service }) => (
  <Action
    label="Scale"
    subject={service.name}
    needs={needs}
    dialog={{
      title: `Scale ${service.name}`,
      body: (
        <Field label="Replicas">
          <input
            name="replicas"
            type="number"
            min="0"
            required
            defaultValue={`${service.replicas}`}
          />
        </Field>
      ),
    }}
    run={({ field, write }) =>
      write('PATCH /v1/deployments/{name}', {
        params: { name: deployment.name },
        body: { services: { [service.name]: { replicas: Number(field('replicas')) } } },
      })
    }
    done="The service is being scaled."
  />
);

export const MoveAction = ({ deployment, instance }: Props & { readonly instance: Instance }) => (
  <Action
    label="Move"
    subject={instance.id}
    needs={needs}
    obstacle={instance.node === null ? 'The instance has no node yet' : undefined}
    dialog={{ title: `Move ${instance.id}`, body: <TargetField from={instance.node} /> }}
    run={({ field, write }) =>
      write('POST /v1/deployments/{name}/migrate', {
        params: { name: deployment.name },
        body: { instance: instance.id, to: field('to') || undefined },
      })
    }
    done="The move has begun."
  />
);

function TargetField({ from }: { readonly from: string | null }) {
  const nodes = useResource(routeRequest('GET /v1/nodes', {})).data?.nodes ?? [];
  return (
    <Field label="Target node">
      <select name="to">
        <option value="">The best available node</option>
        {nodes
          .filter(({ name, state }) => name !== from && state === 'open')
          .map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
      </select>
    </Field>
  );
}

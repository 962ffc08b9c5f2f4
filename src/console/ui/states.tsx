import type { ComponentChildren } from 'preact';
import type { ApiError } from '../api/http.ts';
import { isNotFound, type Resource } from '../api/use-resource.ts';
import { capitalize } from '../model/format.ts';
import type { Permission } from '../model/grants.ts';
import { useAccess } from '../state/session.ts';
import { Visible } from './visible.tsx';

export const Empty = (props: { readonly title: string; readonly children?: ComponentChildren }) => (
  <div class="empty">
    <strong>
      <Visible text={props.title} />
    </strong>
    {props.children !== undefined && <p>{props.children}</p>}
  </div>
);

export function Forbidden({ permission }: { readonly permission: Permission }) {
  const prefixes = useAccess().prefixes(permission).filter(Boolean);
  return (
    <div class="panel">
      <Empty title="Your token does not allow this page">
        It needs the grant <code>{permission}</code>.
        {prefixes.length > 0 && (
          <Visible text={` Yours covers only names that start with ${prefixes.join(' or ')}`} />
        )}
      </Empty>
    </div>
  );
}

export const Loading = () => (
  <div class="loading" role="status" aria-label="Loading">
    <span />
    <span />
    <span />
  </div>
);

export const ErrorNotice = ({ error }: { readonly error: Pick<ApiError, 'message' | 'hint'> }) => (
  <p class="notice bad" role="alert">
    <strong>
      <Visible text={`${capitalize(error.message)}.`} />
    </strong>{' '}
    {error.hint}
  </p>
);

/** Renders a resource's data, or its loading or error state. Stale data stays, and is marked. */
export function Loaded<Data>(props: {
  readonly resource: Resource<Data>;
  readonly children: (data: Data) => ComponentChildren;
}) {
  const { data, error } = props.resource;
  if (error !== undefined && isNotFound(error)) return <Empty title={capitalize(error.message)} />;
  if (data === undefined) return error === undefined ? <Loading /> : <ErrorNotice error={error} />;
  return (
    <>
      {/* The page has one banner for a lost connection. */}
      {error !== undefined && error.code !== 'disconnected' && (
        <p class="notice warn stale" role="alert">
          <strong>This is out of date.</strong> <Visible text={`${capitalize(error.message)}.`} />
        </p>
      )}
      {props.children(data)}
    </>
  );
}

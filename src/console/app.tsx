import type { ComponentType } from 'preact';
import { useErrorBoundary, useLayoutEffect, useRef } from 'preact/hooks';
import { routeRequest } from '../api/calls/route-request.ts';
import { call, get, isConnected, toApiError } from './api/http.ts';
import { type ClusterHistory, useCluster } from './api/use-cluster.ts';
import { type Resource, useResource } from './api/use-resource.ts';
import { Header } from './header.tsx';
import { ClusterPage } from './pages/cluster/cluster-page.tsx';
import { KeysPage } from './pages/data/keys-page.tsx';
import { LeasesPage } from './pages/data/leases-page.tsx';
import { LocksPage } from './pages/data/locks-page.tsx';
import { MachinesPage } from './pages/data/machines-page.tsx';
import { ConsumersPage } from './pages/journal/consumers-page.tsx';
import { JournalPage } from './pages/journal/journal-page.tsx';
import { StreamsPage } from './pages/journal/streams-page.tsx';
import { QueuesPage } from './pages/queues/queues-page.tsx';
import { SchedulesPage } from './pages/queues/schedules-page.tsx';
import { WorkersPage } from './pages/queues/workers-page.tsx';
import { DeploymentsPage } from './pages/services/deployments-page.tsx';
import { NodesPage } from './pages/services/nodes-page.tsx';
import { PlacementsPage } from './pages/services/placements.tsx';
import { VolumesPage } from './pages/services/volumes-page.tsx';
import { SignInPage } from './pages/sign-in-page.tsx';
import { TokensPage } from './pages/tokens-page.tsx';
import { findFirstPage, sections } from './sections.ts';
import { securityMode } from './state/environment.ts';
import { linkTo, useLocation } from './state/location.ts';
import {
  currentSignIn,
  identity,
  session,
  signInReason,
  useAccess,
  useIsUnconfirmed,
} from './state/session.ts';
import { useStore } from './state/store.ts';
import { DialogHost } from './ui/dialog.tsx';
import { Empty, ErrorNotice, Loading } from './ui/states.tsx';
import { Toasts } from './ui/toasts.tsx';

/*
 * The web console, which runs in the browser. `App` shows one of `pages`, and those call the
 * gateway through `api`.
 */

type PageProps = { readonly history: Resource<ClusterHistory> };

const pagesByPath: ReadonlyMap<string, ComponentType<PageProps>> = new Map([
  ['/cluster', ClusterPage],
  ['/data', KeysPage],
  ['/data/leases', LeasesPage],
  ['/data/locks', LocksPage],
  ['/data/machines', MachinesPage],
  ['/journal', JournalPage],
  ['/journal/streams', StreamsPage],
  ['/journal/consumers', ConsumersPage],
  ['/queues', QueuesPage],
  ['/queues/schedules', SchedulesPage],
  ['/queues/workers', WorkersPage],
  ['/services', DeploymentsPage],
  ['/services/volumes', VolumesPage],
  ['/services/nodes', NodesPage],
  ['/services/placements', PlacementsPage],
  ['/tokens', TokensPage],
]);

const identityIntervalMs = 15_000;
const unconfirmedIdentityIntervalMs = 2000;

export function App() {
  const signInId = useStore(currentSignIn)?.id;
  const reason = useStore(signInReason);
  if (reason !== undefined || (securityMode === 'require' && signInId === undefined)) {
    return <SignInPage reason={reason ?? ''} />;
  }
  return signInId === undefined ? <Console /> : <SignedIn key={signInId} />;
}

/**
 * Shows the console once the token's grants are known. Without a leader, any server reports them. If
 * none does, the cluster's status opens anyway: that is when an operator needs it most.
 */
function SignedIn() {
  const isConfirmed = useStore(identity) !== undefined;
  const { data, error } = useResource(routeRequest('GET /v1/auth/whoami', {}), {
    intervalMs: isConfirmed ? identityIntervalMs : unconfirmedIdentityIntervalMs,
    async load(request) {
      const signedOut = session.value.signal;
      const user = await get(request).catch(failure => {
        if (signedOut.aborted || !toApiError(failure).isTransient) throw failure;
        return call('GET /v1/auth/whoami', { query: { consistency: 'local' } });
      });
      identity.set(user);
      return user;
    },
  });
  if ((data ?? error) !== undefined) return <Console />;
  return (
    <main>
      <Loading />
    </main>
  );
}

function Console() {
  const history = useCluster();
  const firstPath = findFirstPage(useAccess()) ?? '/cluster';
  const isUnconfirmed = useIsUnconfirmed();
  const requestedPath = useLocation().path || firstPath;
  const path = isUnconfirmed ? '/cluster' : requestedPath;
  const isOnline = useStore(isConnected);
  const main = useRef<HTMLElement>(null);
  const section = sections.find(candidate => path.startsWith(candidate.path));
  const title = section?.label ?? 'Not found';
  const clusterName = history.data?.cluster.cluster ?? 'Gossip-Raft';
  useLayoutEffect(() => {
    document.title = `${title} · ${clusterName}`;
    return () => {
      document.title = 'Gossip-Raft';
    };
  }, [title, clusterName]);
  return (
    <>
      <Header section={section} history={history} onSkip={() => main.current?.focus()} />
      <main ref={main} tabIndex={-1} class={isOnline ? '' : 'offline'}>
        {!isOnline && (
          <p class="notice warn banner" role="alert">
            <strong>Disconnected from the gateway.</strong> The data below is out of date. Retrying…
          </p>
        )}
        {isUnconfirmed && (
          <p class="notice warn banner" role="alert">
            <strong>No server has confirmed your token.</strong> Actions and other pages are
            unavailable. Retrying…
          </p>
        )}
        <div class={section?.tabs.length === 1 ? 'offscreen' : 'page-head'}>
          <h1>{title}</h1>
          {section !== undefined && section.tabs.length > 1 && (
            <nav class="tabs" aria-label={title}>
              {section.tabs.map(tab => (
                <a
                  key={tab.path}
                  href={linkTo(tab.path)}
                  aria-current={tab.path === path && 'page'}
                >
                  {tab.label}
                </a>
              ))}
            </nav>
          )}
        </div>
        <Page key={path} path={path} history={history} />
      </main>
      <DialogHost />
      <Toasts />
    </>
  );
}

function Page({ path, history }: PageProps & { readonly path: string }) {
  const [failure] = useErrorBoundary(reportError);
  const Content = pagesByPath.get(path);
  if (failure !== undefined) {
    return <ErrorNotice error={{ message: `this page failed: ${failure}`, hint: 'Reload it.' }} />;
  }
  if (Content !== undefined) return <Content history={history} />;
  return (
    <Empty title="There is no such page">
      <a href={linkTo('/cluster')}>Show the cluster</a>
    </Empty>
  );
}

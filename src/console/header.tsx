import type { ClusterHistory } from './api/use-cluster.ts';
import type { Resource } from './api/use-resource.ts';
import { healthStyles } from './pages/cluster/health.tsx';
import { findFirstPage, type Section, sections } from './sections.ts';
import { securityMode } from './state/environment.ts';
import { linkTo } from './state/location.ts';
import {
  currentSignIn,
  identity,
  signInReason,
  signOut,
  useAccess,
  useIsUnconfirmed,
} from './state/session.ts';
import { useStore } from './state/store.ts';
import { ThemeButton } from './ui/theme-button.tsx';

export const Header = (props: {
  readonly section: Section | undefined;
  readonly history: Resource<ClusterHistory>;
  readonly onSkip: () => void;
}) => (
  <header class="top">
    <button type="button" class="skip" onClick={props.onSkip}>
      Skip to content
    </button>
    <span class="brand">
      <img src="ui/icon.svg" alt="" width="26" height="26" />
      <span>Gossip-Raft</span>
    </span>
    <SectionLinks current={props.section} />
    <div class="actions account">
      <HealthLink history={props.history} />
      <Account />
      <ThemeButton />
    </div>
  </header>
);

function SectionLinks({ current }: { readonly current: Section | undefined }) {
  const access = useAccess();
  const offered = useIsUnconfirmed()
    ? sections.filter(({ path }) => path === '/cluster')
    : sections;
  return (
    <nav class="sections" aria-label="Main">
      {offered.map(section => (
        <a
          key={section.path}
          class="section-link"
          href={linkTo(findFirstPage(access, [section]) ?? section.path)}
          aria-current={section === current && 'page'}
        >
          {section.label}
        </a>
      ))}
    </nav>
  );
}

function HealthLink({ history: { data, error } }: { readonly history: Resource<ClusterHistory> }) {
  if (data === undefined) return null;
  const { tone, label } =
    error === undefined ? healthStyles[data.cluster.health] : { tone: 'neutral', label: 'Unknown' };
  return (
    <a class="health-link" href={linkTo('/cluster')}>
      <bdi class="optional">{data.cluster.cluster}</bdi>
      <span class={`badge ${tone}`}>{label}</span>
    </a>
  );
}

function Account() {
  const user = useStore(identity);
  if (useStore(currentSignIn) !== undefined) {
    return (
      <>
        <bdi class="optional" title={`Roles: ${user?.roles.join(', ') ?? 'unknown'}`}>
          {user?.user}
        </bdi>
        <button type="button" onClick={() => signOut(undefined)}>
          Sign out
        </button>
      </>
    );
  }
  if (securityMode === 'off') return null;
  return (
    <button type="button" onClick={() => signInReason.set('')}>
      Sign in
    </button>
  );
}

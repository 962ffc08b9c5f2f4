import { securityMode } from '../state/environment.ts';
import { signIn, signInReason } from '../state/session.ts';
import { Field } from '../ui/forms.tsx';
import { ErrorNotice } from '../ui/states.tsx';

/** A header cannot carry other characters, and no token contains any. */
const tokenPattern = /^[!-~]+$/;

function submit(event: SubmitEvent): void {
  event.preventDefault();
  const text = String(new FormData(event.target as HTMLFormElement).get('token')).trim();
  if (location.protocol !== 'https:') {
    signInReason.set('the token was not sent, because this page does not use https://');
  } else if (tokenPattern.test(text)) signIn(text);
  else signInReason.set('this is not a token: expected one word of ASCII characters');
}

/** A browser honours `autofocus` only once for each page load. */
const focus = (input: HTMLInputElement | null): void => input?.focus();

export const SignInPage = ({ reason }: { readonly reason: string }) => (
  <main class="sign-in">
    <form class="panel" onSubmit={submit}>
      <img src="ui/icon.svg" alt="" width="40" height="40" />
      <h1>Sign in to Gossip-Raft</h1>
      <p class="muted">
        Paste a token, such as the content of <code>admin.token</code> or the output of{' '}
        <code>gossip-raft token create</code>. It stays in this tab.
      </p>
      <Field label="Token">
        <input ref={focus} name="token" type="password" autocomplete="off" required />
      </Field>
      {reason !== '' && <ErrorNotice error={{ message: reason, hint: '' }} />}
      <button type="submit" class="primary">
        Sign in
      </button>
      {(securityMode === 'accept' || securityMode === 'connect') && (
        <button type="button" onClick={() => signInReason.set(undefined)}>
          Continue without a token
        </button>
      )}
    </form>
  </main>
);

// Routing, login and the theme.
import { acls, users } from "./access.js";
import { transactions } from "./admin.js";
import { call, SESSION } from "./api.js";
import { broker, brokers, overview } from "./cluster.js";
import { group, groups } from "./groups.js";
import { load } from "./load.js";
import { mirrors } from "./problems.js";
import { protocol } from "./protocol.js";
import { quotas } from "./quotas.js";
import { subject, subjects } from "./subjects.js";
import { topic, topics } from "./topics.js";
import { button, card, choice, field, form, h, heading, notice, refresh } from "./ui.js";
/** @import {Page} from "./ui.js" */

const routes = new Map(Object.entries({ "": overview, load, brokers, broker, topics, topic, mirrors, subjects, subject,
  groups, group, transactions, users, acls, quotas, protocol }));
const MECHANISMS = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];
const AUTOMATIC = "Automatic";
const html = document.documentElement;

async function beginSignOn() {
  const { url, ticket } = await call("sso-begin");
  sessionStorage.setItem("sso", JSON.stringify({ ticket, hash: location.hash, state: new URL(url).searchParams.get("state") }));
  location.assign(url);
}

/** Completes the login if the identity provider has sent the browser back. */
async function finishSignOn() {
  const { state, code, iss, error, error_description: description } = Object.fromEntries(new URLSearchParams(location.search));
  if (!state) return;
  const begun = JSON.parse(sessionStorage.getItem("sso") ?? "{}");
  sessionStorage.removeItem("sso");
  history.replaceState(null, "", `${location.pathname}${begun.hash ?? ""}`);
  // Without the state, any link could put its own text on this page.
  if (error && state === begun.state) throw new Error(`The identity provider refused the login: ${description ?? error}`);
  localStorage.setItem(SESSION, (await call("sso-finish", { ticket: begun.ticket, state, code, iss })).authorization);
}

/** @param {Page} page @param {string} enabled The listener's mechanisms, if this node knows them. @param {boolean} sso */
function login(page, enabled, sso) {
  const offered = enabled ? enabled.split(",").map((name) => name.trim()).filter((name) => MECHANISMS.includes(name)) : MECHANISMS;
  heading(page, "Log in");
  if (sso) page.root.append(h("div", "login", card("Use your company account", form([], "Single sign-on", beginSignOn))));
  if (sso && !offered.length) return;
  if (!offered.length) throw new Error(`The console logs in with SCRAM or PLAIN, but the listener offers only ${enabled}. For OAUTHBEARER, set dohle.console.oidc.client.id.`);
  page.root.append(h("div", "login", card("Use your Kafka credentials", form([
    field("User", "user", { required: true, autocomplete: "username" }),
    field("Password", "password", { required: true, type: "password", autocomplete: "current-password" }),
    choice("Mechanism", "mechanism", offered.length > 1 ? [AUTOMATIC, ...offered] : offered),
    field("These are a delegation token's id and HMAC", "token", { type: "checkbox" }),
  ], "Log in", async ({ mechanism, ...values }) => {
    localStorage.setItem(SESSION, (await call("login", { ...values, mechanism: mechanism === AUTOMATIC ? "" : mechanism })).authorization);
    refresh();
  }))));
  page.root.querySelector("input")?.focus();
}

async function logout() {
  const problem = await call("logout").then(() => null, notice);
  localStorage.removeItem(SESSION);
  await render();
  if (problem) document.querySelector("main")?.append(problem);
}

function switchTheme() {
  html.dataset.theme = getComputedStyle(html).colorScheme === "dark" ? "light" : "dark";
  localStorage.setItem("theme", html.dataset.theme);
}

async function render() {
  const [path, ...query] = location.hash.slice(2).split("?");
  const root = h("main", { ariaBusy: "true", tabIndex: -1 });
  document.querySelector("main")?.replaceWith(root);
  root.focus({ preventScroll: true });
  for (const item of document.querySelectorAll("aside nav a")) {
    item.ariaCurrent = [`#/${path}`, `#/${path}s`].includes(item.getAttribute("href") ?? "") ? "page" : null;
  }
  try {
    const status = await call("status").catch((error) => {
      if (!localStorage.getItem(SESSION)) document.querySelector("#account")?.replaceChildren();
      throw error;
    });
    const page = { root, query: new URLSearchParams(query.join("?")) };
    document.querySelector("#cluster")?.replaceChildren(status.cluster ?? "");
    const onNode = status.user ? `${status.user} on node ${status.node}` : `Node ${status.node}`;
    // A remote user's next call may reach another node.
    document.querySelector("#account")?.replaceChildren(status.remote ? status.user : onNode,
      button("Refresh", refresh), button("Light or dark", switchTheme), status.user && button("Log out", logout));
    const route = routes.get(path);
    if (!route) throw new Error("There is no such page.");
    await (status.login && !status.user ? login(page, status.mechanisms, status.sso) : route(page));
  } catch (error) {
    root.append(notice(error), button("Try again", refresh));
  }
  root.ariaBusy = "false";
}

addEventListener("hashchange", render);
addEventListener("refresh", render);
// Another tab has logged in or out, or the browser has kept this page while the user was elsewhere.
addEventListener("storage", ({ key }) => (key === SESSION || key === null) && refresh());
addEventListener("pageshow", ({ persisted }) => persisted && refresh());
addEventListener("keydown", (event) => {
  const filter = document.querySelector("input[type=search]:not([hidden]), input[name=contains]");
  if (event.key !== "/" || document.activeElement?.matches("input, textarea") || !(filter instanceof HTMLElement)) return;
  event.preventDefault();
  filter.focus();
});
html.dataset.theme = localStorage.getItem("theme") ?? "";
const failure = await finishSignOn().catch(notice);
await render();
if (failure) document.querySelector("main")?.append(failure);

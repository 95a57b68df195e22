// Keeps the page up to date. Everything else works without it.
"use strict";

const keyOf = (node) => node.nodeType === 1 && (node.id || node.dataset.key || node.getAttribute("href")) || "";
const sort = (node) => `${node.nodeName} ${keyOf(node)}`;
const hasFocus = (node) => node.contains(document.activeElement);

// Changes what differs, so that focus, selection, scrolling, typed text and open details stay.
function change(old, fresh) {
  if (old.nodeType !== 1) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  if (old.isEqualNode(fresh)) return;
  for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    if (name === "open" || value === old.getAttribute(name)) continue;
    if (value === null) old.removeAttribute(name);
    else old.setAttribute(name, value);
  }
  if (!(old.nodeName === "SELECT" && hasFocus(old))) changeChildren(old, fresh);
}

function changeChildren(parent, fresh) {
  const unused = new Map();
  for (const node of parent.childNodes) {
    if (!unused.has(sort(node))) unused.set(sort(node), []);
    unused.get(sort(node)).push(node);
  }
  const wanted = [...fresh.childNodes].map((node) => {
    const old = unused.get(sort(node))?.shift();
    if (old) change(old, node);
    return old ?? node;
  });
  for (const node of [...unused.values()].flat()) {
    if (hasFocus(node)) keepUntilLeft(node);
    else node.remove();
  }
  // Moving an element would take its focus, so the others move around it.
  const staying = new Set(wanted);
  let next = parent.firstChild;
  for (const node of wanted) {
    while (next && !staying.has(next)) next = next.nextSibling;
    if (node === next || hasFocus(node)) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

function keepUntilLeft(node) {
  if (node.classList.contains("gone")) return;
  node.classList.add("gone");
  node.addEventListener("focusout", () => setTimeout(() => {
    if (node.classList.contains("gone") && !hasFocus(node)) node.remove();
  }));
}

const atEnd = (log) => log.scrollHeight - log.scrollTop - log.clientHeight < 8;
const logs = () => [...document.querySelectorAll("[data-follow]")];

function show(parts) {
  const following = logs().filter(atEnd);
  const focused = document.querySelector("#content :focus");
  const top = focused?.getBoundingClientRect().top;
  for (const [id, html] of Object.entries(parts)) {
    const fresh = document.createElement("template");
    fresh.innerHTML = html;
    changeChildren(document.getElementById(id), fresh.content);
  }
  for (const log of following) log.scrollTop = log.scrollHeight;
  // New rows above must not push the focused one away.
  if (scrollY && top >= 0 && top < innerHeight && focused.isConnected) {
    scrollBy(0, focused.getBoundingClientRect().top - top);
  }
}

function say(text) {
  const status = document.getElementById("stream");
  if (status.textContent !== text) status.textContent = text;
}

const NO_ANSWER = "kchaos does not answer, so this view may be out of date.";
let source = null;
const held = () => sessionStorage.getItem("held") === "yes";

// A hidden tab does not listen: it would cost the cluster time, and a browser has only six connections for a host.
function listen() {
  source?.close();
  source = null;
  document.getElementById("hold").textContent = held() ? "Update this view again" : "Freeze this view";
  say(held() ? "This view is frozen, while the cluster goes on." : "");
  if (held() || document.hidden) return;
  source = new EventSource(location.pathname + location.search);
  source.onopen = () => say("");
  source.onmessage = (event) => show(JSON.parse(event.data));
  source.onerror = () => say(NO_ANSWER);
  source.addEventListener("failed", () => {
    source.close();
    say("This view is out of date, because of a bug in kchaos. Please report what its terminal shows.");
  });
  source.addEventListener("signed-out", () => {
    source.close();
    location.reload();
  });
}

// A form that leads back to its page is sent without leaving it, so that focus and scrolling stay.
async function send(event) {
  const form = event.target;
  if (!("stay" in form.dataset)) return;
  event.preventDefault();
  const body = new URLSearchParams(new FormData(form, event.submitter));
  let answer;
  try {
    answer = await fetch(form.getAttribute("action"), { method: "POST", body });
  } catch {
    return say(NO_ANSWER);
  }
  if (answer.status === 401) return location.reload();
  const text = await answer.text();
  const page = new DOMParser().parseFromString(text, "text/html");
  if (!page.getElementById("content")) return say(text);
  document.getElementById("notices").replaceChildren();
  show(Object.fromEntries(["nav", "bar", "notices", "content"].map((id) => [id, page.getElementById(id).innerHTML])));
  document.querySelector("#notices .refused")?.scrollIntoView({ block: "nearest" });
  listen();
}

for (const log of logs()) log.scrollTop = log.scrollHeight;
if ("updates" in document.body.dataset) {
  const hold = document.getElementById("hold");
  hold.hidden = false;
  hold.addEventListener("click", () => {
    sessionStorage.setItem("held", held() ? "no" : "yes");
    listen();
  });
  document.addEventListener("submit", send);
  document.addEventListener("visibilitychange", listen);
  listen();
}

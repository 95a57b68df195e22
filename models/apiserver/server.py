"""The kube-apiserver process, which authenticates, authorises and admits requests to the store.

Network messages are tuples:

- ``("req", id, Request)`` gets the response ``("resp", id, object, None)`` or ``("resp", id, None, Status)``.
- ``("watch", id, resource, namespace, label selector, field selector, since rv, bookmarks, identity, credential)`` gets
  ``("events", id, [(type, object)…])`` messages and finally ``("end", id, Status | None)``.
- ``("unwatch", id)`` closes a watch.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from kchaos.models.api.errors import ApiError
from kchaos.models.api.request import AS_CONNECTED, Identity, Request
from kchaos.models.api.tree import Obj
from kchaos.models.apiserver.registry import Registry
from kchaos.models.apiserver.store import Store
from kchaos.models.apiserver.watchcache import Change, WatchCache, Watcher
from kchaos.models.security.authentication import ANONYMOUS
from kchaos.models.security.request_stages import Security, with_identity
from kchaos.models.security.reviews import KINDS as REVIEWS
from kchaos.runtime import Disconnected, Refused, Runtime

WRITE_S = 0.0023
"""The latency that the store's fsync adds to a write.

Races between controllers depend on its ratio to ``CACHE_LAG_S``. With these two values, rollouts match the recordings
from real servers.
"""
CACHE_LAG_S = 0.003
"""How far a healthy watch cache trails the store."""
MAX_WEBHOOK_WAIT_S = 9.0
"""The longest time that webhooks delay a request.

Simulated clients give up after ten seconds. Real ones give up after the server's one-minute timeout.
"""
BOOKMARK_S = 60.0
"""Interval of bookmarks (cacher.go: bookmarkFrequency is one minute)."""

WRITE_VERBS = ("create", "update", "patch", "delete")
"""Verbs that can trigger webhooks."""

WatchFilter = Callable[[Watcher, list[Change]], list[Change]]
"""A fault in the watch path. It receives a batch of changes and returns those to send."""

Audit = Callable[[Request, str, int], None]
"""Receives a request, the stage it reached (authentication, authorization, admission, complete) and its status code."""
Interceptor = Callable[[str, Request], ApiError | None]
"""A fault in the request path, called ``before`` and ``after`` the commit. A returned error replaces the response."""


class Hooks:
    """Observers and injected faults, shared by all API servers of a control plane, including those started later."""

    def __init__(self) -> None:
        self.on_request: list[Callable[[Request], None]] = []
        """Called with each request before it is executed."""
        self.on_response: list[Callable[[Request, int], None]] = []
        """Called with each request and its status code."""
        self.on_audit: list[Audit] = []
        """Called after each request from an ordinary user, like the real server's audit log."""
        self.on_slow_audit: list[Callable[[Request, str, int, float], None]] = []
        """Called instead by servers whose requests take time, with the seconds that it took."""
        self.interceptors: list[Interceptor] = []
        self.watch_filters: list[WatchFilter] = []
        self.alone: dict[str, int] = {}
        """Masters whose store member has no quorum, each with the number of faults that cause it.

        Requests to their API servers hang, and watches end.
        """
        self.unanswered = 0
        """Requests that hang, or hung until their client gave up."""


class ApiServer:
    """One API server over a shared store."""

    def __init__(self, rt: Runtime, store: Store, security: Security, hooks: Hooks) -> None:
        self._rt = rt
        self._store = store
        self._security = security
        self.registry = Registry(store, rt, security)
        self.cache = WatchCache(store)
        self.cache_lag_s = CACHE_LAG_S
        self.frozen = rt.host in hooks.alone
        self._freezes = 0
        self._hooks = hooks
        self._due = False
        store.subscribe(self._committed)
        rt.listen(self._receive)
        rt.call_later(BOOKMARK_S, self._bookmarks, background=True)

    # -- requests ----------------------------------------------------------------------------------------------------

    def execute(self, request: Request) -> Obj:
        """Execute one request and return the object or list. Raises ApiError."""
        stage, security = "authentication", self._security
        if request.credential is not AS_CONNECTED:
            request = with_identity(request, ANONYMOUS)
        try:
            identity: Identity = security.authenticate(request, self._rt.wall())
            request = with_identity(request, identity)
            stage = "authorization"
            if request.impersonate is not None:
                identity = security.acting(identity, request)
                request = with_identity(request, identity)
            security.authorise(identity, request)
            stage = "admission"
            response = self._admitted(request)
        except ApiError as error:
            if self._hooks.on_audit and security.ordinary(request.identity):
                for hook in self._hooks.on_audit:
                    hook(request, stage, error.code)
            raise
        if self._hooks.on_audit and security.ordinary(identity):
            for hook in self._hooks.on_audit:
                hook(request, "complete", 201 if request.verb == "create" else 200)
        return response

    def _admitted(self, request: Request) -> Obj:
        if request.resource in REVIEWS:
            return self._security.review(request, self._rt.wall())
        for hook in self._hooks.on_request:
            hook(request)
        for interceptor in self._hooks.interceptors:
            if (error := interceptor("before", request)) is not None:
                raise error
        table = None
        if request.verb in ("get", "list") and request.options.get("resource_version") == "0":
            table = self.cache.table(request.resource)
        response = self.registry.execute(request, table, self.cache.applied)
        for interceptor in self._hooks.interceptors:
            if (error := interceptor("after", request)) is not None:
                raise error
        return response

    def _receive(self, sender: str, payload: Any) -> None:
        if isinstance(payload, Disconnected):
            self.cache.close_all(payload.host)
            return
        if isinstance(payload, Refused):  # the client's process is gone
            if payload.payload[0] in ("events", "end"):
                self.cache.close(sender, payload.payload[1])
            return
        kind = payload[0]
        if self._hooks.alone and self._rt.host in self._hooks.alone and kind in ("req", "watch"):
            self._hooks.unanswered += 1
            if kind == "watch":
                self._rt.send(sender, ("end", payload[1], None), payload[1])
        elif kind == "req":
            webhooks = self._security.webhooks
            if payload[2].verb in WRITE_VERBS and webhooks.configured and (wait := webhooks.wait_s(payload[2])):
                self._rt.call_later(min(wait, MAX_WEBHOOK_WAIT_S), self._respond, sender, payload)
            else:
                self._respond(sender, payload)
        elif kind == "watch":
            self._open(sender, payload)
        elif kind == "unwatch":
            self.cache.close(sender, payload[1])

    def _respond(self, sender: str, payload: tuple[Any, ...]) -> None:
        try:
            response: tuple[Any, ...] = ("resp", payload[1], self.execute(payload[2]), None)
            code = 200
        except ApiError as error:
            code = error.code
            response = ("resp", payload[1], None, error.status())
        for hook in self._hooks.on_response:
            hook(payload[2], code)
        if not code:  # a fault drops the response
            return
        if payload[2].verb in ("get", "list"):
            self._rt.send(sender, response)
        else:
            self._rt.call_later(WRITE_S, self._rt.send, sender, response)

    # -- watches -----------------------------------------------------------------------------------------------------

    def _open(self, sender: str, payload: tuple[Any, ...]) -> None:
        _, key, resource, namespace, labels, fields, since, bookmarks, identity, credential = payload
        request = Request(
            "watch", resource, namespace, options={"field_selector": fields}, identity=identity, credential=credential
        )
        try:
            self._authorise_watch(request)
        except ApiError as refused:
            self._rt.send(sender, ("end", key, refused.status()), key)
            return
        watcher = Watcher(sender, key, resource, namespace, labels, fields, bookmarks)
        try:
            first = self.cache.open(watcher, since)
        except LookupError:
            error = ApiError("Expired", f"too old resource version: {since} ({self._store.log_start - 1})")
            self._rt.send(sender, ("end", key, error.status()), key)
            return
        if first:
            self._send_first(watcher, first)

    def _send_first(self, watcher: Watcher, batch: list[Change]) -> None:
        self._rt.send(watcher.address, ("events", watcher.key, batch), watcher.key)

    def _authorise_watch(self, request: Request) -> None:
        """Authenticate and authorise a watch, and write the audit log. Raises 401 or 403."""
        stage, security = "authentication", self._security
        if request.credential is not AS_CONNECTED:
            request = with_identity(request, ANONYMOUS)
        code = 200
        try:
            request = with_identity(request, security.authenticate(request, self._rt.wall()))
            stage = "authorization"
            security.authorise(request.identity, request)
            stage = "complete"
        except ApiError as error:
            code = error.code
            raise
        finally:
            if self._hooks.on_audit and security.ordinary(request.identity):
                for hook in self._hooks.on_audit:
                    hook(request, stage, code)

    def close_watches(self, resource: str = "", status: Obj | None = None) -> int:
        """Close watches and return how many.

        A real server does this at the watch's timeout, or at random after 30 to 60 minutes.
        """
        closed = 0
        for watcher in self.cache.watchers():
            if not resource or watcher.resource == resource:
                self.cache.close(watcher.address, watcher.key)
                self._rt.send(watcher.address, ("end", watcher.key, status), watcher.key)
                closed += 1
        return closed

    def _committed(self, _event: object) -> None:
        if not self._due and not self.frozen:
            self._due = True
            self._rt.call_later(self.cache_lag_s, self._update_cache, background=True)

    def _update_cache(self) -> None:
        self._due = False
        if self.frozen:
            return
        for watcher in self.cache.apply():
            batch: list[Change] = watcher.pending
            watcher.pending = []
            self._send_new(watcher, batch)

    def _send_new(self, watcher: Watcher, batch: list[Change]) -> None:
        self.send_changes(watcher, batch)

    def send_changes(self, watcher: Watcher, batch: list[Change]) -> None:
        """Send changes on one watch, after passing them through the fault filters."""
        for filter_ in self._hooks.watch_filters:
            batch = filter_(watcher, batch)
        if batch:
            self._rt.send(watcher.address, ("events", watcher.key, batch), watcher.key)

    def freeze(self, frozen: bool) -> None:
        """Freeze or unfreeze the watch cache.

        While it is frozen, watches and reads at version 0 are stale. Freezes nest, so the last unfreeze resumes it.
        """
        self._freezes = max(0, self._freezes + (1 if frozen else -1))
        self.follow()

    def follow(self) -> None:
        """Follow the store, unless it is frozen or cut off from the other members."""
        self.frozen = bool(self._freezes) or self._rt.host in self._hooks.alone
        if not self.frozen and not self._due:
            self._committed(None)

    def _bookmarks(self) -> None:
        for watcher in self.cache.watchers():
            if watcher.bookmarks:
                mark = {"metadata": {"resourceVersion": str(max(self.cache.applied, watcher.start_rv))}}
                self._rt.send(watcher.address, ("events", watcher.key, [("BOOKMARK", mark)]), watcher.key)
        self._rt.call_later(BOOKMARK_S, self._bookmarks, background=True)

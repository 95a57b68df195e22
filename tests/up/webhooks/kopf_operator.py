"""An operator that registers its own webhooks. Its certificate and authority are files that the test has made."""

import os

import kopf


@kopf.on.startup()
def serve(settings, **_):
    pem, authority = os.environ["HOOK_PEM"], os.environ["HOOK_CA"]
    settings.admission.server = kopf.WebhookServer(addr="127.0.0.1", certfile=pem, pkeyfile=pem, cafile=authority)
    settings.admission.managed = "auto.kopf.example.com"


@kopf.on.mutate("example.com", "v1", "sprockets", operations=["CREATE"])
def default(spec, patch, **_):
    if "size" not in spec:
        patch.spec["size"] = 3


@kopf.on.validate("example.com", "v1", "sprockets")
def check(spec, warnings, userinfo, **_):
    if spec["size"] > 10:
        raise kopf.AdmissionError(f"too large for {userinfo['username']}", code=422)
    warnings.append("sprockets are old")

"""What sort of volume a storage class gives: a disk of one zone, unless its name or provisioner says otherwise.

One table. A provisioner is asked for classes that are given, the name alone for those that only a claim names.
"""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

from kchaos.models.api.tree import Obj


class Sort(Enum):
    """Who reaches a volume; the value says so in a remark."""

    ZONAL = "a disk of one zone"
    NETWORK = "a disk that any node can attach"
    SHARED = "files that all nodes share"
    NODE = "a disk of one node"


class Row(NamedTuple):
    """Classes whose name or provisioner holds one of ``words``; ``source`` says what they give."""

    words: tuple[str, ...]
    sort: Sort
    source: str


OWN = "kchaos.io"
"""Provisioners of this domain are ours, one for each sort: ``shared.kchaos.io``."""
K8S, GITHUB = "https://kubernetes.io/docs/concepts/storage/", "https://github.com/"
TABLE: tuple[Row, ...] = (
    Row((f"shared.{OWN}",), Sort.SHARED, "a class that is assumed"),
    Row((f"node.{OWN}",), Sort.NODE, "a class that is assumed"),
    Row((f"network.{OWN}",), Sort.NETWORK, "a class that is assumed"),
    Row(("efs",), Sort.SHARED, GITHUB + "kubernetes-sigs/aws-efs-csi-driver"),
    Row(("fsx",), Sort.SHARED, GITHUB + "kubernetes-sigs/aws-fsx-csi-driver"),
    Row(
        ("azurefile", "azure-file", "file.csi", "azureblob", "blob.csi"),
        Sort.SHARED,
        "https://learn.microsoft.com/azure/aks/azure-files-csi",
    ),
    Row(("filestore", "-rwx"), Sort.SHARED, "https://docs.cloud.google.com/filestore/docs/csi-driver"),
    Row(("nfs",), Sort.SHARED, GITHUB + "kubernetes-csi/csi-driver-nfs"),
    Row(("smb",), Sort.SHARED, GITHUB + "kubernetes-csi/csi-driver-smb"),
    Row(
        ("cephfs", "ceph-filesystem"),
        Sort.SHARED,
        "https://rook.io/docs/rook/latest/Storage-Configuration/Shared-Filesystem-CephFS/",
    ),
    Row(("glusterfs",), Sort.SHARED, K8S + "persistent-volumes/#access-modes"),
    Row(("juicefs",), Sort.SHARED, GITHUB + "juicedata/juicefs-csi-driver"),
    Row(("local-path", "localpath"), Sort.NODE, GITHUB + "rancher/local-path-provisioner"),
    Row(("hostpath", "host-path"), Sort.NODE, K8S + "volumes/#hostpath"),
    Row(("localpv", "openebs.io/local", "openebs-lvm", "openebs-zfs"), Sort.NODE, "https://openebs.io/docs"),
    Row(("topolvm",), Sort.NODE, GITHUB + "topolvm/topolvm"),
    Row(("local-storage", "local-ssd", "local-disk", "local-volume"), Sort.NODE, K8S + "storage-classes/#local"),
    Row(
        ("regional",),
        Sort.NETWORK,
        "https://docs.cloud.google.com/kubernetes-engine/docs/how-to/persistent-volumes/regional-pd",
    ),
    Row(("_zrs", "-zrs"), Sort.NETWORK, "https://learn.microsoft.com/azure/virtual-machines/disks-redundancy"),
    Row(("longhorn",), Sort.NETWORK, "https://longhorn.io/docs/latest/concepts/"),
    Row(
        ("rbd", "ceph-block"),
        Sort.NETWORK,
        "https://rook.io/docs/rook/latest/Storage-Configuration/Block-Storage-RBD/block-storage/",
    ),
    Row(("portworx", "pxd."), Sort.NETWORK, "https://docs.portworx.com"),
    Row(("do-block-storage", "dobs.csi"), Sort.NETWORK, GITHUB + "digitalocean/csi-digitalocean"),
    Row(("linode-block", "linodebs"), Sort.NETWORK, GITHUB + "linode/linode-blockstorage-csi-driver"),
)
"""The first row that fits counts. What no row knows is a disk of one zone, as EBS, Persistent Disk and Azure Disk give."""


def sort_given(storage_class: Obj) -> Sort:
    """Return what sort of volume a class gives, by its provisioner and parameters."""
    parameters = storage_class.get("parameters") or {}
    copies = [
        str(value)
        for key, value in parameters.items()
        if key in ("replication-type", "skuName", "skuname", "storageaccounttype")
    ]
    return sort_of(" ".join((str(storage_class["provisioner"]), *copies)))


def sort_of(text: str) -> Sort:
    """Return what sort of volume a class of that provisioner or name gives."""
    text = text.lower()
    if text == "local":
        return Sort.NODE
    return next((row.sort for row in TABLE if any(word in text for word in row.words)), Sort.ZONAL)


def assumed_class(name: str) -> Obj:
    """Return the class that a claim names and nobody gives."""
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": name},
        "provisioner": f"{sort_of(name).name.lower()}.{OWN}",
        "reclaimPolicy": "Delete",
        "volumeBindingMode": "WaitForFirstConsumer",
    }

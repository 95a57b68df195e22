// Package clients uses the cluster in KUBECONFIG with client-go and controller-runtime. test_go.py runs it.
package clients

import (
	"context"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/remotecommand"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func soon(t *testing.T, holds func() bool) {
	t.Helper()
	check := func(context.Context) (bool, error) { return holds(), nil }
	must(t, wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, time.Minute, true, check))
}

func deployment(name string, replicas int32) *appsv1.Deployment {
	app := map[string]string{"app": name}
	return &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: "default"},
		Spec: appsv1.DeploymentSpec{
			Replicas: &replicas,
			Selector: &metav1.LabelSelector{MatchLabels: app},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: app},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "web:1"}}},
			},
		},
	}
}

func TestInformers(t *testing.T) {
	for _, media := range []string{"application/json", "application/vnd.kubernetes.protobuf"} {
		config := ctrl.GetConfigOrDie()
		config.ContentType, config.AcceptContentTypes = media, media
		api := kubernetes.NewForConfigOrDie(config)
		factory := informers.NewSharedInformerFactory(api, 0)
		lister := factory.Core().V1().Pods().Lister()
		factory.Start(t.Context().Done())
		factory.WaitForCacheSync(t.Context().Done())
		var pods []*corev1.Pod
		running := func(count int) bool {
			pods, _ = lister.List(labels.SelectorFromSet(labels.Set{"app": "web"}))
			for _, pod := range pods {
				if pod.Status.Phase != corev1.PodRunning {
					return false
				}
			}
			return len(pods) == count
		}

		_, err := api.AppsV1().Deployments("default").Create(t.Context(), deployment("web", 3), metav1.CreateOptions{})
		must(t, err)
		soon(t, func() bool { return running(3) })

		url := api.CoreV1().RESTClient().Post().Namespace("default").Resource("pods").Name(pods[0].Name).
			SubResource("exec").
			VersionedParams(&corev1.PodExecOptions{Command: []string{"hostname"}, Stdout: true}, scheme.ParameterCodec).URL()
		executor, err := remotecommand.NewSPDYExecutor(config, "POST", url)
		must(t, err)
		var out strings.Builder
		must(t, executor.StreamWithContext(t.Context(), remotecommand.StreamOptions{Stdout: &out}))
		if out.String() != pods[0].Name+"\n" {
			t.Fatalf("hostname printed %q", out.String())
		}

		must(t, api.AppsV1().Deployments("default").Delete(t.Context(), "web", metav1.DeleteOptions{}))
		soon(t, func() bool { return running(0) })
	}
}

func widget() *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "example.com/v1",
		"kind":       "Widget",
		"metadata":   map[string]any{"name": "first", "namespace": "default"},
	}}
}

// A controller keeps a Deployment for a Widget, and copies the number of ready pods to the Widget's status.
func TestEnvtest(t *testing.T) {
	environment := &envtest.Environment{CRDDirectoryPaths: []string{"../charts/widgets/crds"}, ErrorIfCRDPathMissing: true}
	config, err := environment.Start()
	must(t, err)
	defer func() { must(t, environment.Stop()) }()
	manager, err := ctrl.NewManager(config, ctrl.Options{
		Metrics:                 server.Options{BindAddress: "0"},
		LeaderElection:          true,
		LeaderElectionID:        "widgets",
		LeaderElectionNamespace: "default",
	})
	must(t, err)
	api := manager.GetClient()
	must(t, ctrl.NewControllerManagedBy(manager).For(widget()).Owns(&appsv1.Deployment{}).
		Owns(&corev1.ConfigMap{}, builder.OnlyMetadata).
		Complete(reconcile.Func(func(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
			owner, parts := widget(), deployment(request.Name, 2)
			if err := api.Get(ctx, request.NamespacedName, owner); err != nil {
				return ctrl.Result{}, client.IgnoreNotFound(err)
			}
			own := func() error { return ctrl.SetControllerReference(owner, parts, manager.GetScheme()) }
			if _, err := controllerutil.CreateOrUpdate(ctx, api, parts, own); err != nil {
				return ctrl.Result{}, err
			}
			owner.Object["status"] = map[string]any{"size": int64(parts.Status.ReadyReplicas)}
			return ctrl.Result{}, api.Status().Update(ctx, owner)
		})))
	go func() {
		if err := manager.Start(t.Context()); err != nil {
			panic(err)
		}
	}()

	first := widget()
	must(t, api.Create(t.Context(), first))
	soon(t, func() bool {
		must(t, api.Get(t.Context(), client.ObjectKeyFromObject(first), first))
		size, _, _ := unstructured.NestedInt64(first.Object, "status", "size")
		return size == 2
	})
	must(t, api.Delete(t.Context(), first))
	soon(t, func() bool {
		var pods corev1.PodList
		must(t, api.List(t.Context(), &pods, client.MatchingLabels{"app": "first"}))
		return len(pods.Items) == 0
	})
}

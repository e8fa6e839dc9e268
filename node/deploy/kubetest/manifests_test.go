package kubetest

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	certmanager "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/yaml"
)

const (
	manifests = "../kubernetes"
	drain     = 30 // seconds, as in --drain-timeout
)

// objects are the rendered manifests, by kind and name.
type objects map[string]any

// render builds a kustomization and decodes every object strictly: unknown and misspelled fields are errors.
func render(t *testing.T, dir string) objects {
	t.Helper()
	rendered, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), dir)
	if err != nil {
		t.Fatal(err)
	}
	out := objects{}
	for _, r := range rendered.Resources() {
		text, err := r.AsYAML()
		if err != nil {
			t.Fatal(err)
		}
		kind := r.GetApiVersion() + " " + r.GetKind()
		object := map[string]func() any{
			"v1 ConfigMap": func() any { return new(core.ConfigMap) }, "v1 Service": func() any { return new(core.Service) },
			"apps/v1 StatefulSet": func() any { return new(apps.StatefulSet) }, "policy/v1 PodDisruptionBudget": func() any { return new(policy.PodDisruptionBudget) },
			"networking.k8s.io/v1 NetworkPolicy": func() any { return new(networking.NetworkPolicy) },
			"cert-manager.io/v1 Issuer":          func() any { return new(certmanager.Issuer) }, "cert-manager.io/v1 Certificate": func() any { return new(certmanager.Certificate) },
		}[kind]
		if object == nil {
			t.Errorf("%s %s: no type to decode it into", kind, r.GetName())
			continue
		}
		value := object()
		if err := yaml.UnmarshalStrict(text, value); err != nil {
			t.Errorf("%s %s: %v", kind, r.GetName(), err)
		}
		out[r.GetKind()+" "+r.GetName()] = value
	}
	return out
}

func TestManifests(t *testing.T) {
	all := render(t, manifests)
	set, _ := all["StatefulSet rivven"].(*apps.StatefulSet)
	service, _ := all["Service rivven"].(*core.Service)
	budget, _ := all["PodDisruptionBudget rivven"].(*policy.PodDisruptionBudget)
	if set == nil || service == nil || budget == nil || len(all) != 5 || set.Spec.Selector == nil || budget.Spec.Selector == nil {
		t.Fatalf("rendered %d objects: %v", len(all), all)
	}
	pod := set.Spec.Template
	if set.Spec.PodManagementPolicy != apps.ParallelPodManagement {
		t.Error("the nodes start one by one, and the first one waits for the others for ever")
	}
	if service.Spec.ClusterIP != core.ClusterIPNone || !service.Spec.PublishNotReadyAddresses || set.Spec.ServiceName != service.Name {
		t.Error("nodes that are not ready have no names, so they can't form a cluster")
	}
	if budget.Spec.MaxUnavailable == nil || *budget.Spec.MaxUnavailable != intstr.FromInt32(1) {
		t.Error("more than one node can be evicted at a time")
	}
	if grace := pod.Spec.TerminationGracePeriodSeconds; grace == nil || *grace <= drain {
		t.Errorf("a node is killed before it has drained for %d s", drain)
	}
	for name, selector := range map[string]map[string]string{"service": service.Spec.Selector, "set": set.Spec.Selector.MatchLabels, "budget": budget.Spec.Selector.MatchLabels} {
		for key, value := range selector {
			if pod.Labels[key] != value {
				t.Errorf("the %s does not select the pods: %s=%s", name, key, value)
			}
		}
		if len(selector) == 0 {
			t.Errorf("the %s selects nothing", name)
		}
	}
	checkContainer(t, &pod.Spec, service)
}

func TestNodesSpreadOverZonesAndKnowTheirOwn(t *testing.T) {
	for _, variant := range []string{"", "-cert-manager", "-app"} {
		pod := render(t, manifests+variant)["StatefulSet rivven"].(*apps.StatefulSet).Spec.Template.Spec
		spreads := slices.ContainsFunc(pod.TopologySpreadConstraints, func(c core.TopologySpreadConstraint) bool {
			return c.TopologyKey == core.LabelTopologyZone && c.WhenUnsatisfiable == core.ScheduleAnyway
		})
		knows := slices.ContainsFunc(pod.Containers[0].Env, func(v core.EnvVar) bool {
			return v.Name == "RIVVEN_ZONE" && v.ValueFrom.FieldRef.FieldPath == "metadata.labels['"+core.LabelTopologyZone+"']"
		})
		if !spreads || !knows {
			t.Errorf("kubernetes%s: the pods spread: %t, and know their zones: %t", variant, spreads, knows)
		}
	}
}

func TestOnlyTheMetricsAreClosedToOtherPods(t *testing.T) {
	for _, variant := range []string{"", "-cert-manager", "-app", "-kafka"} {
		all := render(t, manifests+variant)
		pod := all["StatefulSet rivven"].(*apps.StatefulSet).Spec.Template
		rules, _ := all["NetworkPolicy rivven"].(*networking.NetworkPolicy)
		if rules == nil || !maps.Equal(rules.Spec.PodSelector.MatchLabels, pod.Labels) {
			t.Fatalf("kubernetes%s: no policy selects the pods", variant)
		}
		for _, port := range pod.Spec.Containers[0].Ports {
			var isOpen, isReachable bool
			for _, rule := range rules.Spec.Ingress {
				if len(rule.Ports) == 0 || slices.ContainsFunc(rule.Ports, func(p networking.NetworkPolicyPort) bool { return covers(p, port) }) {
					isReachable = true
					isOpen = isOpen || len(rule.From) == 0
				}
			}
			if !isReachable || isOpen == (port.Name == "health") {
				t.Errorf("kubernetes%s: the port %s is reachable: %t, and open to all: %t", variant, port.Name, isReachable, isOpen)
			}
		}
	}
}

func covers(allowed networking.NetworkPolicyPort, port core.ContainerPort) bool {
	if *allowed.Protocol != port.Protocol || allowed.Port == nil {
		return *allowed.Protocol == port.Protocol
	}
	last := cmp.Or(allowed.EndPort, &allowed.Port.IntVal)
	return allowed.Port.IntVal <= port.ContainerPort && port.ContainerPort <= *last
}

func checkContainer(t *testing.T, pod *core.PodSpec, service *core.Service) {
	t.Helper()
	node := pod.Containers[0]
	if pod.SecurityContext.RunAsNonRoot == nil || !*pod.SecurityContext.RunAsNonRoot || !*node.SecurityContext.ReadOnlyRootFilesystem {
		t.Error("the container runs as root, or can write to its root file system")
	}
	ports := map[string]int32{}
	for _, p := range node.Ports {
		ports[p.Name] = p.ContainerPort
	}
	for _, p := range service.Spec.Ports {
		if ports[p.Name] != p.Port {
			t.Errorf("the service's port %s is %d, and that of the container %d", p.Name, p.Port, ports[p.Name])
		}
	}
	for name, probe := range map[string]*core.Probe{"/livez": node.LivenessProbe, "/readyz": node.ReadinessProbe} {
		if probe == nil || probe.HTTPGet == nil || probe.HTTPGet.Path != name || ports[probe.HTTPGet.Port.StrVal] == 0 {
			t.Errorf("no probe of %s at a port that exists", name)
		}
	}
	if i := slices.Index(node.Args, "--drain-timeout"); i < 0 || node.Args[i+1] != "30s" {
		t.Errorf("the arguments are %q, want --drain-timeout 30s", node.Args)
	}
	for _, mount := range node.VolumeMounts {
		if mount.Name == "tls" {
			t.Error("the node can read the keys of all nodes")
		}
		exists := slices.ContainsFunc(pod.Volumes, func(v core.Volume) bool { return v.Name == mount.Name })
		if !exists && mount.Name != "data" { // the volume claim
			t.Errorf("there is no volume %s", mount.Name)
		}
	}
}

// TestCertManager checks that each node finds its certificate, with the identity that the node expects.
func TestCertManager(t *testing.T) {
	all := render(t, manifests+"-cert-manager")
	set, _ := all["StatefulSet rivven"].(*apps.StatefulSet)
	if set == nil {
		t.Fatal("there is no StatefulSet")
	}
	if ca, _ := all["Certificate rivven-ca"].(*certmanager.Certificate); ca == nil || ca.Spec.PrivateKey.RotationPolicy != certmanager.RotationPolicyNever {
		t.Error("a renewal replaces the key of the CA")
	}
	files := map[string]string{}
	for _, v := range set.Spec.Template.Spec.Volumes {
		if v.Name != "tls" {
			continue
		}
		if v.Secret != nil || v.Projected == nil {
			t.Fatalf("the volume is not replaced: %v", v)
		}
		for _, source := range v.Projected.Sources {
			for _, item := range source.Secret.Items {
				files[item.Path] = source.Secret.Name + " " + item.Key
			}
		}
	}
	if files["ca.pem"] != "rivven-0-tls ca.crt" {
		t.Errorf("ca.pem is %q", files["ca.pem"])
	}
	for i, id := range []string{"1", "2", "3"} {
		pod := "rivven-" + string(rune('0'+i))
		certificate, _ := all["Certificate "+pod].(*certmanager.Certificate)
		if certificate == nil {
			t.Errorf("%s has no certificate", pod)
			continue
		}
		if uris := strings.Join(certificate.Spec.URIs, " "); uris != "spiffe://rivven/node/"+id {
			t.Errorf("the certificate of %s is for %s", pod, uris)
		}
		secret := certificate.Spec.SecretName
		if files[pod+".pem"] != secret+" tls.crt" || files[pod+".key"] != secret+" tls.key" {
			t.Errorf("%s finds %q and %q", pod, files[pod+".pem"], files[pod+".key"])
		}
	}
}

func TestManifestsOfAnApp(t *testing.T) {
	all := render(t, manifests+"-app")
	set, _ := all["StatefulSet rivven"].(*apps.StatefulSet)
	service, _ := all["Service rivven-app"].(*core.Service)
	if set == nil || service == nil {
		t.Fatalf("rendered %v", all)
	}
	pod := &set.Spec.Template.Spec
	checkContainer(t, pod, service)
	node := pod.Containers[0]
	if !slices.Contains(node.Args, "--listen=:8080") || service.Spec.PublishNotReadyAddresses {
		t.Errorf("clients reach a node that does not serve them: %q, %+v", node.Args, service.Spec)
	}
	if node.Lifecycle.PreStop.Sleep.Seconds+drain >= *pod.TerminationGracePeriodSeconds {
		t.Error("a node is killed before it has drained")
	}
}

func TestManifestsForKafka(t *testing.T) {
	all := render(t, manifests+"-kafka")
	set, _ := all["StatefulSet rivven"].(*apps.StatefulSet)
	service, _ := all["Service rivven-kafka"].(*core.Service)
	if set == nil || service == nil {
		t.Fatalf("rendered %v", all)
	}
	pod := &set.Spec.Template.Spec
	checkContainer(t, pod, service)
	env := map[string]string{}
	for _, v := range pod.Containers[0].Env {
		env[v.Name] = v.Value
	}
	if env["RIVVEN_KAFKA_ADVERTISE_ADDRESS"] != service.Name+":9092" || env["RIVVEN_KAFKA_BIND_ADDRESS"] != "0.0.0.0:9092" {
		t.Errorf("clients are sent elsewhere than to the service: %v", env)
	}
	if !slices.ContainsFunc(pod.Containers[0].VolumeMounts, func(m core.VolumeMount) bool { return m.MountPath+"/tokens" == env["RIVVEN_ADMIN_TOKEN_FILE"] }) {
		t.Errorf("no volume has the tokens at %s", env["RIVVEN_ADMIN_TOKEN_FILE"])
	}
}
